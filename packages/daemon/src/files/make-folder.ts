import { existsSync, mkdirSync } from 'node:fs'
import path from 'node:path'

import { named } from '@tsq/protocol/system-errors'

import { StartupError } from '../process/startup-error.ts'

/**
 * Creates a folder and its parents. Node's `recursive` option hangs where folders cannot be created, such as in /proc.
 *
 * @throws {StartupError} if the folder does not exist afterwards.
 */
export function makeFolder(folder: string): void {
  const missing: string[] = []
  for (let at = path.resolve(folder); !existsSync(at); at = path.dirname(at)) missing.unshift(at)
  try {
    for (const one of missing) mkdirSync(one)
  } catch (error) {
    // Another process may have created it in the meantime.
    if (!isFolder(folder)) throw failure(folder, named(error as Error).message, error)
  }
  if (!isFolder(folder)) throw failure(folder, 'a file with this name exists')
}

function isFolder(name: string): boolean {
  return existsSync(`${name}/`)
}

function failure(folder: string, why: string, cause?: unknown): StartupError {
  return new StartupError(`cannot create directory ${folder} - ${why}`, { cause })
}
