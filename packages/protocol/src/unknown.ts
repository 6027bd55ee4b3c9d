// Narrows values of unknown type: what was thrown, and what was parsed.

const OBJECT = '[object Object]'

/** Returns what was thrown as an `Error`. Some libraries throw plain objects, and under Jest Node's errors are of another realm. */
export function asError(thrown: unknown): Error {
  if (thrown instanceof Error) return thrown
  try {
    const { message } = Object(thrown) as { message?: unknown }
    return new Error(typeof message === 'string' ? message : textOf(thrown), { cause: thrown })
  } catch {
    return new Error('a value that cannot be converted to text was thrown', { cause: thrown })
  }
}

/** An object without a text of its own is shown as JSON, although it may refer to itself. */
function textOf(thrown: unknown): string {
  const text = isObject(thrown) && !('toString' in thrown) ? OBJECT : String(thrown)
  if (!text.includes(OBJECT) || typeof thrown !== 'object') return text
  const seen = new Set<unknown>()
  return JSON.stringify(thrown, (_name, value: unknown) => {
    if (typeof value === 'bigint') return String(value)
    if (typeof value !== 'object' || value === null) return value
    if (seen.has(value)) return '[repeated]'
    seen.add(value)
    return value instanceof Error ? String(value) : value
  })
}

/** Whether a value is an object with named fields: neither null nor an array. */
export function isObject(found: unknown): found is Record<string, unknown> {
  return typeof found === 'object' && found !== null && !Array.isArray(found)
}
