import {
  closeSync,
  fsyncSync,
  linkSync,
  openSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import path from 'node:path'

import { named } from '@tsq/protocol/system-errors'

interface PutOptions {
  readonly mode?: number
  /** Fails with `EEXIST` instead of replacing a file. */
  readonly isNew?: boolean
  /** Where the content is written first. The default is a name that no other process uses. */
  readonly draft?: string
}

/**
 * Gives a file its whole content durably. After any failure or power cut, it has either its old
 * content or the new one.
 */
export function putFile(file: string, content: string | Buffer, options: PutOptions = {}): void {
  const { mode = 0o600, isNew = false, draft = `${file}.${process.pid}.partial` } = options
  try {
    const descriptor = openSync(draft, 'w', mode)
    try {
      writeFileSync(descriptor, Buffer.from(content))
      fsyncSync(descriptor)
    } finally {
      closeSync(descriptor)
    }
    if (isNew) linkSync(draft, file)
    else renameSync(draft, file)
  } catch (error) {
    throw named(error)
  } finally {
    rmSync(draft, { force: true })
  }
  syncFolder(path.dirname(file))
}

/** Syncs a folder's entries, where the system supports that. */
function syncFolder(folder: string): void {
  if (process.platform === 'win32') return
  const descriptor = openSync(folder, 'r')
  try {
    fsyncSync(descriptor)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code !== 'EINVAL' && code !== 'ENOTSUP') throw error
  } finally {
    closeSync(descriptor)
  }
}
