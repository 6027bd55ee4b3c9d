// The file that tells `tsq check --drained` what the data path alone cannot: that the node left its partitions to the others.
// It exists from the end of a complete drain until the next start.

import { rmSync } from 'node:fs'
import path from 'node:path'

import { exists, putFile } from '@tsq/daemon'

const FILE = '.drained'

/** @throws what the file system reports. */
export function markDrained(dataPath: string): void {
  putFile(path.join(dataPath, FILE), '')
}

/** @throws what the file system reports. */
export function unmarkDrained(dataPath: string): void {
  if (isMarkedDrained(dataPath)) rmSync(path.join(dataPath, FILE))
}

export function isMarkedDrained(dataPath: string): boolean {
  return exists(path.join(dataPath, FILE))
}
