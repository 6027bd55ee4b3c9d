// The archive that runs without Node, once it is unpacked. docs/dev/packaging.md#the-archive has its layout.

import { existsSync, readFileSync, realpathSync } from 'node:fs'
import path from 'node:path'

import { packageFolder } from '../package-folder.ts'
import { tarGzOf } from './tar.ts'

export const MANIFEST_FILE = 'lib/tsq-archive.json'
export const NODE_FILE = 'lib/node'
export const NATS_FILE = 'bin/nats-server'

export interface ArchiveManifest {
  /** `tsq-<version>-<os>-<arch>`, which is also the top folder. */
  readonly name: string
  /** The time of all its files. Tools that copy only newer files then replace those of an earlier build. */
  readonly builtSeconds?: number
  /** What the build has put there. A user may keep data and keys in the same folder. */
  readonly files: readonly string[]
}

/** The unpacked archive that this code is in, as `lib/tsq`. Undefined if tsq was installed in another way. */
export function ownArchive(): string | undefined {
  const folder = path.resolve(packageFolder, '../..')
  return existsSync(path.join(folder, MANIFEST_FILE)) ? folder : undefined
}

/** How to run the archive's `tsq` in a shell with this environment. */
export function commandOf(folder: string, searchPath = process.env['PATH'] ?? ''): string {
  const file = path.join(folder, 'bin/tsq')
  const found = searchPath
    .split(path.delimiter)
    .map((one) => path.join(one, 'tsq'))
    .find((one) => existsSync(one))
  if (found !== undefined && realpathSync(found) === file) return 'tsq'
  return /^[\w./-]+$/.test(file) ? file : `'${file.replaceAll("'", String.raw`'\''`)}'`
}

/** The .tar.gz file of an unpacked archive, with a nats-server that the user has added to `bin/`. */
export function packArchive(folder: string): Buffer {
  const read = (name: string): Buffer => readFileSync(path.join(folder, name))
  const { name, builtSeconds, files } = JSON.parse(
    read(MANIFEST_FILE).toString(),
  ) as ArchiveManifest
  const added = existsSync(path.join(folder, NATS_FILE)) ? [NATS_FILE] : []
  return tarGzOf(
    [...new Set([...files, ...added, MANIFEST_FILE])].toSorted().map((file) => ({
      name: `${name}/${file}`,
      content: read(file),
      isExecutable: file.startsWith('bin/') || file === NODE_FILE,
    })),
    builtSeconds,
  )
}
