// Rendezvous hashing: each key ranks all nsqd in its own order, and belongs to the first available one. When a node
// joins or leaves, only the keys that belong to it move.

const FNV_OFFSET = 0x811c9dc5
const FNV_PRIME = 0x01000193

/** The node in `all` that owns the key `text`; undefined if `all` is empty. */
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

/** FNV-1a with MurmurHash3's finalizer. Without it, keys that differ only in their last character score alike. */
function hash(text: string): number {
  let value = FNV_OFFSET
  for (let i = 0; i < text.length; i++) {
    value = Math.imul(value ^ text.charCodeAt(i), FNV_PRIME)
  }
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35)
  return (value ^ (value >>> 16)) >>> 0
}
