// Quick tests run from their source, and all others from `dist/`, which is one folder deeper. These paths hold for both.

import path from 'node:path'
import { fileURLToPath } from 'node:url'

const TESTING = path.dirname(fileURLToPath(import.meta.resolve('@tsq/testing/package.json')))

export const REPOSITORY = path.resolve(TESTING, '../..')

/** The condition with which a workspace package exports its source instead of its build. */
export const SOURCE_CONDITION = '@tsq/source'

/** The file of another module, from a path that is relative to the caller's and has no extension. */
export function moduleFile(caller: ImportMeta, relative: string): string {
  return path.resolve(caller.dirname, relative + path.extname(caller.filename))
}
