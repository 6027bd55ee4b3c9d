// flock(2), for which Node has no API. The lock belongs to the open file, so it lasts until the descriptor is closed
// or the process ends, even if a child process took it.

import { spawnSync } from 'node:child_process'
import { closeSync, constants, existsSync, openSync } from 'node:fs'

const { O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_RDWR } = constants
/** On macOS and the BSDs this flag makes open(2) take the lock. */
const O_EXLOCK = /darwin|bsd/.test(process.platform) ? 0x20 : 0
const TIMEOUT_MS = 10_000

/**
 * Creates a file if necessary and locks it exclusively. A folder can be locked too.
 *
 * @returns the descriptor that holds the lock, or why there is none.
 * @throws if the file cannot be opened.
 */
export function lockFile(path: string): number | 'busy' | 'unsupported' {
  let descriptor: number
  try {
    descriptor = open(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EAGAIN') return 'busy'
    throw error
  }
  if (O_EXLOCK !== 0) return descriptor
  const { status, stderr } = spawnSync('flock', ['-n', '3'], {
    stdio: ['ignore', 'ignore', 'pipe', descriptor],
    timeout: TIMEOUT_MS,
  })
  if (status === 0) return descriptor
  closeSync(descriptor)
  return status === 1 && stderr.length === 0 ? 'busy' : 'unsupported'
}

/** NFS locks only files that are open for writing. Elsewhere reading is enough, so another user's file works too. */
function open(path: string): number {
  const flags = O_NOFOLLOW | O_NONBLOCK | O_EXLOCK
  try {
    return openSync(path, flags | O_CREAT | O_RDWR)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (!['EACCES', 'EISDIR', 'EROFS'].includes(code ?? '') || !existsSync(path)) throw error
    return openSync(path, flags | O_RDONLY)
  }
}
