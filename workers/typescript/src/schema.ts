import type { StandardSchemaV1 } from "@standard-schema/spec";

/** Any Standard Schema validator, such as a Zod, Valibot or ArkType schema. */
export type Schema<T> = StandardSchemaV1<unknown, T>;

export class ValidationError extends TypeError {}

/** Validates a value. The error names each invalid field by its path below `root`. */
export async function validate<T>(schema: Schema<T> | undefined, value: unknown, root: string): Promise<T> {
  if (!schema) return value as T;
  const result = await schema["~standard"].validate(value);
  if (!result.issues) return result.value;
  const messages = result.issues.map(({ path = [], message }) => {
    const keys = path.map((segment) => String(typeof segment === "object" ? segment.key : segment));
    return `${[root, ...keys].join(".")}: ${message}`;
  });
  throw new ValidationError(messages.join("; "));
}
