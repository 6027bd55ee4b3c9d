// Narrows values of unknown type: what was thrown, and what was parsed.

/** Returns what was thrown as an `Error`. Some libraries throw plain objects, and under Jest Node's errors are of another realm. */
export function asError(thrown: unknown): Error {
  if (thrown instanceof Error) return thrown
  try {
    const { message } = Object(thrown) as { message?: unknown }
    return new Error(typeof message === 'string' ? message : String(thrown), { cause: thrown })
  } catch {
    return new Error('a value that cannot be converted to text was thrown', { cause: thrown })
  }
}

/** Whether a value is an object with named fields: neither null nor an array. */
export function isObject(found: unknown): found is Record<string, unknown> {
  return typeof found === 'object' && found !== null && !Array.isArray(found)
}
