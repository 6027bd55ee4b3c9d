import { existsSync, mkdirSync } from 'node:fs'
import path from 'node:path'

import { StartupError } from './startup-error.ts'

/**
 * Makes a folder, and those above it. Node's own `recursive` never returns where no folder can be made, such as in /proc.
 *
 * @throws {StartupError} if there is none then.
 */
export function makeFolder(folder: string): void {
  const missing: string[] = []
  for (let at = path.resolve(folder); !existsSync(at); at = path.dirname(at)) missing.unshift(at)
  try {
    for (const one of missing) mkdirSync(one)
  } catch (error) {
    // Somebody else may have made it meanwhile.
    if (!isFolder(folder)) throw failure(folder, (error as Error).message, error)
  }
  if (!isFolder(folder)) throw failure(folder, 'a file with this name exists')
}

function isFolder(name: string): boolean {
  return existsSync(`${name}/`)
}

function failure(folder: string, why: string, cause?: unknown): StartupError {
  return new StartupError(`cannot create directory ${folder} - ${why}`, { cause })
}
