// Function code in a file that defines no function.
export function stamp(_, ctx) {
  const now = Date.now();
  return ctx.publish("stamp", now);
}
