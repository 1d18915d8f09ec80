// The static type of a value that has passed through JSON.

type Scalar = string | number | boolean | null;
/** A function holds these as references to the blob store, and passes them on under their own type. */
type Binary = ArrayBuffer | ArrayBufferView;
type Method = (...args: never[]) => unknown;
/** Spares the compiler an endless expansion of recursive JSON types. */
type Plain = Scalar | readonly Plain[] | { readonly [key: string]: Plain | undefined };

type Item<T> = T extends undefined ? null : Member<T>;
type Items<T> = { [Index in keyof T]: Item<T[Index]> };
type DataKey<T, Key extends keyof T> = 0 extends 1 & T[Key] ? Key : T[Key] extends Method ? never : Key;

type Member<T> = unknown extends T
  ? T
  : T extends Plain | Binary | void
    ? T
    : T extends bigint
      ? number | bigint
      : T extends { toJSON(...args: never[]): infer Text }
        ? Member<Text>
        : T extends readonly unknown[]
          ? Items<T>
          : { [Key in keyof T as DataKey<T, Key>]: Member<T[Key]> };

/** What a value of type `T` becomes in JSON: a `Date` is a string, `undefined` is null, and methods are gone. */
export type Json<T> = [T] extends [void] ? T : Item<T>;

/**
 * The type of a step's name in the overloads that return `Json<T>`. They match only if JSON is known to change `T`, so
 * other results keep their named types, and generic code keeps its type parameters. The compiler's first pass over a
 * call has `unknown` for `T`.
 */
export type NameIfChanged<T> = unknown extends T ? string : [Json<T>] extends [T] ? never : string;
