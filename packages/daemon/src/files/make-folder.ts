import { existsSync, mkdirSync } from 'node:fs'
import path from 'node:path'

import { named } from '@tsq/protocol/system-errors'

import { StartupError } from '../process/startup-error.ts'

/**
 * Creates a folder and its parents, by default private to their owner. Node's `recursive` option hangs where folders
 * cannot be created, such as in /proc. It also reports a quota or a read-only volume as `ENOENT`.
 *
 * @returns the outermost folder that was missing, if any.
 * @throws {StartupError} if the folder does not exist afterwards.
 */
export function makeFolder(folder: string, mode = 0o700): string | undefined {
  const missing: string[] = []
  for (let at = path.resolve(folder); !existsSync(at); at = path.dirname(at)) missing.unshift(at)
  try {
    for (const one of missing) makeOne(one, mode)
  } catch (error) {
    throw failure(folder, named(error as Error).message, error)
  }
  if (!isFolder(folder)) throw failure(folder, 'a file with this name exists')
  return missing[0]
}

function makeOne(folder: string, mode: number): void {
  try {
    mkdirSync(folder, mode)
  } catch (error) {
    // Another process may have created it in the meantime.
    if (!isFolder(folder)) throw error
  }
}

function isFolder(name: string): boolean {
  return existsSync(`${name}/`)
}

function failure(folder: string, why: string, cause?: unknown): StartupError {
  return new StartupError(`cannot create directory ${folder} - ${why}`, { cause })
}
