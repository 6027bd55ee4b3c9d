// Rendezvous hashing: each text has its own order of all nsqd, and the first one that is there is its home. When one comes or
// goes, only the texts move whose home it is.

const FNV_OFFSET = 0x811c9dc5
const FNV_PRIME = 0x01000193

/** The one of `all` that is the text's home; undefined if there is none. */
export function homeOf<T extends { readonly address: string }>(
  text: string,
  all: readonly T[],
): T | undefined {
  let best: T | undefined
  let highest = -1
  for (const one of all) {
    const score = hash(`${one.address} ${text}`)
    if (score <= highest) continue
    highest = score
    best = one
  }
  return best
}

/** FNV-1a, mixed at the end as in MurmurHash3, since texts that differ only in their last letter would score alike. */
function hash(text: string): number {
  let value = FNV_OFFSET
  for (let i = 0; i < text.length; i++) {
    value = Math.imul(value ^ text.charCodeAt(i), FNV_PRIME)
  }
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35)
  return (value ^ (value >>> 16)) >>> 0
}
