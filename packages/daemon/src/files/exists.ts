import { statSync } from 'node:fs'

/**
 * Whether a file or folder exists. Node's `existsSync` also returns false when it cannot tell.
 *
 * @throws errors such as `EACCES` and `EIO`.
 */
export function exists(file: string): boolean {
  try {
    statSync(file)
    return true
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'ENOENT' || code === 'ENOTDIR') return false
    throw error
  }
}
