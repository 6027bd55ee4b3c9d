/**
 * Returns an empty array for objects that are pushed on a hot path.
 *
 * V8 starts `[]` as an array of small integers, and converts it at the first push of an object. If
 * optimized code meets such a new array, as it does with a process's second consumer, V8 never
 * inlines that call of `push` again. An array that has once held another value needs no conversion.
 */
export function objectArray<T extends object>(): T[] {
  const array: unknown[] = [undefined]
  array.pop()
  return array as T[]
}
