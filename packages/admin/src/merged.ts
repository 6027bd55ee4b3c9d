/**
 * The same as `{ ...first, ...second }`, for the calls that an application makes all day.
 *
 * In Node 20, a literal that begins with a spread and then adds fields is much slower than copying
 * into an empty object. Such literals took about a quarter of the client's CPU time for a find.
 */
export function merged<A extends object, B extends object>(
  first: A,
  second: B,
): Omit<A, keyof B> & B {
  const result = {}
  return Object.assign(result, first, second)
}
