// backup   => magic("TSQBACKP") version(uint32) manifest-bytes(uint32) manifest checksum content* checksum
// manifest => JSON, see `Manifest`
// content  => the bytes of one file of the manifest, in its order
// checksum => SHA-256 of everything before it
//
// The first checksum lets a reader trust the manifest before it writes a file.

import { createHash } from 'node:crypto'

import { BackupError, type BackupReader, damaged, NODE_VERSION, preambleOf } from '@tsq/cluster'

import type { Finding } from '../check/report.ts'

const MAX_MANIFEST_BYTES = 256 * 1024 * 1024
/** Keeps a manifest from naming anything outside the data path. */
const FILE_PATH = /^(?:topics|adopted)(?:\/(?!\.\.?(?:\/|$))[\w%.#-]{1,255}){1,4}$/

export interface Manifest {
  /** When the backup began, in ISO 8601. */
  readonly createdAt: string
  /** Paths are relative to the data path, with forward slashes. */
  readonly files: readonly { readonly path: string; readonly bytes: number }[]
  /** What the data path had already lost. A backup has no indexes, so its files would not show that. */
  readonly problems?: readonly Finding[]
}

/** @param contents the files of the manifest, in chunks. */
export async function* encodeBackup(
  manifest: Manifest,
  contents: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  const json = Buffer.from(JSON.stringify(manifest))
  // Fails now rather than at the restore.
  parseManifest(json)
  const length = Buffer.alloc(4)
  length.writeUInt32BE(json.length)
  const hash = createHash('sha256')
  const hashed = (chunk: Buffer): Buffer => {
    hash.update(chunk)
    return chunk
  }
  yield hashed(Buffer.concat([preambleOf(NODE_VERSION), length, json]))
  yield hashed(hash.copy().digest())
  for await (const chunk of contents) yield hashed(chunk)
  yield hash.digest()
}

/** Reads the start of a backup. `content` for each file and `end` follow. */
export async function readManifest(reader: BackupReader): Promise<Manifest> {
  await reader.expect(NODE_VERSION)
  const bytes = (await reader.whole(4)).readUInt32BE()
  if (bytes > MAX_MANIFEST_BYTES) damaged('its list of files is too long')
  const json = await reader.whole(bytes)
  await reader.verify()
  return parseManifest(json)
}

function parseManifest(json: Buffer): Manifest {
  let manifest: Partial<Manifest> | null
  try {
    manifest = JSON.parse(json.toString()) as typeof manifest
  } catch {
    return damaged('its list of files is not JSON')
  }
  const { createdAt, files, problems = [] } = manifest ?? {}
  if (typeof createdAt !== 'string' || !/^[\d:.TZ-]+$/.test(createdAt) || !Array.isArray(files)) {
    return damaged('its list of files is invalid')
  }
  const seen = new Set<string>()
  for (const file of files as readonly (Partial<Manifest['files'][number]> | null)[]) {
    const { path, bytes = -1 } = file ?? {}
    const isValid = typeof path === 'string' && FILE_PATH.test(path) && !seen.has(path)
    if (!isValid || !Number.isSafeInteger(bytes) || bytes < 0) {
      throw new BackupError(`invalid file in the backup: ${JSON.stringify(file)}`)
    }
    seen.add(path)
  }
  if (!Array.isArray(problems) || !problems.every(isProblem))
    return damaged('its list of problems is invalid')
  return { createdAt, files, ...(problems.length > 0 && { problems }) }
}

function isProblem(value: Partial<Finding> | null): boolean {
  return (
    value?.severity === 'problem' &&
    typeof value.where === 'string' &&
    typeof value.text === 'string'
  )
}
