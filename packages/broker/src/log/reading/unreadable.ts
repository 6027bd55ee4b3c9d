import type { LogFiles } from '../files.ts'
import type { Holes } from '../holes.ts'

/** Like `files.read`, but returns zeros, which are not a batch, for what is known to be unreadable. */
export function readAround(
  files: LogFiles,
  descriptor: number,
  target: Uint8Array,
  length: number,
  position: number,
  unreadable: Holes,
): number {
  const from = unreadable.nextFrom(position)
  if (from > position) {
    return files.read(descriptor, target, Math.min(length, from - position), position)
  }
  const zeros = Math.min(length, unreadable.skip(position) - position)
  target.fill(0, 0, zeros)
  return zeros
}
