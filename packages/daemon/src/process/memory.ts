import { totalmem } from 'node:os'

/** The memory of the machine, or of the container if that is less. */
export function memoryBytes(): number {
  // Without a container's limit it is 0, undefined or 2^64, depending on the version of Node.js.
  return Math.min(totalmem(), process.constrainedMemory() || Infinity)
}
