// A parser keeps only the last value of a key that an object repeats, but the text still has the earlier ones. To have
// them visited too, each repeat gets a suffix before parsing, which is removed again from paths and from the output.

const SUFFIX = '\0#'
const WRITTEN_SUFFIX = String.raw`\u0000#`
const WRITTEN_SUFFIXES = /\\u0000#\d+(?="\s*:)/g

/** Returns undefined if no object repeats a key. @param json must be valid */
export function withDistinctKeys(json: string): string | undefined {
  const objects: Set<string>[] = []
  let [result, copied, from, to] = ['', 0, 0, 0]
  for (let at = 0; at < json.length; at++) {
    const char = json[at]
    if (char === '"') {
      for (from = at++; at < json.length && json[at] !== '"'; at++) if (json[at] === '\\') at++
      to = at
    } else if (char === '{') objects.push(new Set())
    else if (char === '}') objects.pop()
    else if (char === ':') {
      const written = json.slice(from + 1, to)
      const key = written.includes('\\') ? (JSON.parse(`"${written}"`) as string) : written
      const keys = objects.at(-1)!
      if (keys.has(key)) {
        result += `${json.slice(copied, to)}${WRITTEN_SUFFIX}${to}`
        copied = to
      }
      keys.add(key)
    }
  }
  return copied === 0 ? undefined : result + json.slice(copied)
}

export function originalKey(key: string): string {
  const at = key.lastIndexOf(SUFFIX)
  return at === -1 ? key : key.slice(0, at)
}

/** Undoes {@link withDistinctKeys}. */
export function withOriginalKeys(json: string): string {
  return json.replace(WRITTEN_SUFFIXES, '')
}
