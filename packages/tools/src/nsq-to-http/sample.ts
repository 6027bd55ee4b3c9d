/**
 * Whether a message is in the sample. It depends only on the id, so a redelivery gets the same result.
 *
 * @param share from 0 to 1.
 */
export function isSampled(id: string, share: number): boolean {
  return share >= 1 || hash(id) < share
}

/**
 * A number from 0 up to but not including 1: FNV-1a with its bits mixed once more, since ids differ mostly in their
 * last digits.
 */
function hash(text: string): number {
  let value = 0x811c9dc5
  for (let i = 0; i < text.length; i++) {
    value = Math.imul(value ^ text.charCodeAt(i), 0x01000193)
  }
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35)
  return ((value ^ (value >>> 16)) >>> 0) / 2 ** 32
}
