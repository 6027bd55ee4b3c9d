// Undoes the escapes of links, pages and JSON, and remembers where each character came from.

/** A link inside a link is escaped again. */
const ESCAPE =
  /%(?:25){0,3}([2-7][\da-f])|&#x0{0,4}([2-7][\da-f]);|\\u00([2-7][\da-f])|&#0{0,4}(\d{2,3});|\\(\/)/gi

export interface Unescaped {
  readonly text: string
  /** The offset in the original for an offset in `text`. */
  readonly origin: (offset: number) => number
}

export function unescaped(original: string): Unescaped {
  /** For each escape: the offset after its character, and how much shorter the text is up to there. */
  const shifts: (readonly [end: number, removed: number])[] = []
  let [text, copied] = ['', 0]
  for (const match of original.matchAll(ESCAPE)) {
    const [all, inLink, inPage, inJson, decimal, plain] = match
    const hex = inLink ?? inPage ?? inJson
    const code = hex === undefined ? Number(decimal) : Number.parseInt(hex, 16)
    text += original.slice(copied, match.index) + (plain ?? String.fromCharCode(code))
    copied = match.index + all.length
    shifts.push([text.length, copied - text.length])
  }
  const origin = (offset: number): number => {
    let [low, high] = [0, shifts.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (shifts[middle]![0] <= offset) low = middle + 1
      else high = middle
    }
    return offset + (shifts[low - 1]?.[1] ?? 0)
  }
  return { text: text + original.slice(copied), origin }
}
