// A response has a message's headers exactly as they were published. Parsing would round their large
// numbers, so they stay text while the answers of several nodes are merged.

/** Quotes within a string are escaped, so this matches only a field. */
const FIELD = /,"headers":(?=\s*\{)/g

/** `T` as {@link parseKeepingHeaders} returns it. */
export type WithRawHeaders<T> = Omit<T, 'headers'> & { readonly headers?: string | undefined }

/** Parses a response. Each object in a field `headers` becomes its JSON text. An empty response is `{}`. */
export function parseKeepingHeaders(text: string): unknown {
  let quoted = ''
  let at = 0
  for (const match of text.matchAll(FIELD)) {
    // Headers may have a field of that name themselves.
    if (match.index < at) continue
    const start = match.index + match[0].length
    const end = endOfObject(text, start)
    quoted += text.slice(at, start) + JSON.stringify(text.slice(start, end))
    at = end
  }
  return JSON.parse(quoted + text.slice(at) || '{}')
}

function endOfObject(text: string, start: number): number {
  let depth = 0
  let isInString = false
  for (let at = start; at < text.length; at++) {
    const char = text[at]
    if (char === '\\') at++
    else if (char === '"') isInString = !isInString
    else if (!isInString && char === '{') depth++
    else if (!isInString && char === '}' && --depth === 0) return at + 1
  }
  return text.length
}
