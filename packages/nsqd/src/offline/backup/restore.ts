import fs from 'node:fs'
import { open } from 'node:fs/promises'
import path from 'node:path'

import { encodeRestored, RESTORED_FILE } from '@tsq/broker'
import { BackupError, BackupReader, type OnProgress } from '@tsq/cluster'
import { giveTo, makeFolder, type Owner } from '@tsq/daemon'
import { formatSize } from '@tsq/protocol'
import { named } from '@tsq/protocol/system-errors'

import { RESTORED_MARKER } from '../../shared-topics/restored-channels.ts'
import { checkDataPath } from '../check/data-path.ts'
import type { Finding } from '../check/report.ts'
import { lockForWriting } from '../owned-data-path.ts'
import { NodeFiles } from '../../system/node-files.ts'
import { type Manifest, readManifest } from './format.ts'
import { writeIndexes } from './indexes.ts'
import { type BackupReport, progressOf, reportOf, topicsIn } from './report.ts'
import { STAGING } from './staging.ts'

/** What an empty data path may contain. */
const HARMLESS =
  /^(?:\.tsq-lock.*|\.tsq-ballast|\.tsq-warnings.*|\.tsq-clock.*|\.tsq-nats-synced.*|\.gossip-id|\.gitignore|\.restoring|lost\+found)$/

export interface RestoreReport extends BackupReport {
  /** Damage that the original data path had when it was backed up. */
  readonly problems: readonly Finding[]
}

/** Reads a backup to its end and writes nothing. @throws {BackupError} if it is damaged. */
export async function verifyBackup(
  source: AsyncIterable<Buffer>,
  onProgress?: OnProgress,
): Promise<BackupReport> {
  const reader = new BackupReader(source)
  const manifest = await readManifest(reader)
  const count = progressOf(manifest, onProgress)
  for (const file of manifest.files) {
    for await (const chunk of reader.content(file.bytes)) count(file.path, chunk.length)
  }
  await reader.end()
  return reportOf(manifest, [])
}

/**
 * Restores a backup into an empty data path, which is created if necessary. The topics appear only after the whole backup
 * is verified.
 *
 * @throws {BackupError | DataPathError}, or what the file system reports.
 */
export async function restoreBackup(
  source: AsyncIterable<Buffer>,
  dataPath: string,
  onProgress?: OnProgress,
): Promise<RestoreReport> {
  const reader = new BackupReader(source)
  const manifest = await readManifest(reader)
  const files = new NodeFiles()
  // Root may restore for a service's user, who must be able to pass through the folders above.
  makeFolder(path.dirname(path.resolve(dataPath)), 0o777)
  files.makeFolder(dataPath)
  await using lock = await lockForWriting(dataPath)
  checkEmpty(lock.path)
  const staging = path.join(lock.path, STAGING)
  files.removeFolder(staging)
  const hasAdopted = manifest.files.some((file) => file.path.startsWith('adopted/'))
  const report = reportOf(
    manifest,
    hasAdopted
      ? [
          'the backup has replicated messages of another node; nsqd delivers them only with --replicate-to',
        ]
      : [],
  )
  const free = files.space(lock.path)?.freeBytes ?? Infinity
  if (report.bytes > free) {
    throw new BackupError(
      `the backup needs ${formatSize(report.bytes)}, but ${dataPath} has ${formatSize(free)} free`,
    )
  }
  try {
    await unpack(reader, manifest, staging, lock.owner, onProgress)
    const { findings } = await checkDataPath(staging, onProgress)
    writeIndexes(staging, files)
    const restored = new Map(topicsIn(manifest.files).map((name) => [name, null]))
    files.replace(path.join(staging, RESTORED_FILE), encodeRestored(restored), true)
    files.replace(path.join(staging, RESTORED_MARKER), Buffer.alloc(0), true)
    // `topics` last, since it makes the folder a data path.
    for (const name of hasAdopted ? ['adopted', 'topics'] : ['topics']) {
      giveTo(lock.owner, path.join(staging, name))
      syncFolders(path.join(staging, name), files)
      files.rename(path.join(staging, name), path.join(lock.path, name))
    }
    files.syncFolder(lock.path)
    lock.ignoreInGit()
    const found = findings.filter(({ severity }) => severity === 'problem')
    return { ...report, problems: [...report.problems, ...found] }
  } catch (error) {
    throw named(error)
  } finally {
    files.removeFolder(staging)
  }
}

/** @throws {BackupError} unless a backup can be restored into the folder without replacing anything. */
export function checkEmpty(dataPath: string): void {
  const found = new NodeFiles().list(dataPath).find((name) => !HARMLESS.test(name))
  if (found === undefined) return
  throw new BackupError(
    `${dataPath} is not empty (it contains ${JSON.stringify(found)}); restore into a new directory`,
  )
}

async function unpack(
  reader: BackupReader,
  manifest: Manifest,
  folder: string,
  owner: Owner | undefined,
  onProgress: OnProgress | undefined,
): Promise<void> {
  const count = progressOf(manifest, onProgress)
  for (const file of manifest.files) {
    const target = path.join(folder, file.path)
    const created = makeFolder(path.dirname(target))
    // The owner must be able to remove what a killed restore has left.
    if (created !== undefined) giveTo(owner, created)
    const handle = await open(target, 'ax', 0o600)
    try {
      for await (const chunk of reader.content(file.bytes)) {
        await handle.appendFile(chunk)
        count(file.path, chunk.length)
      }
      await handle.sync()
    } finally {
      await handle.close()
    }
  }
  await reader.end()
}

function syncFolders(root: string, files: NodeFiles): void {
  for (const name of ['', ...fs.readdirSync(root, { recursive: true, encoding: 'utf8' })]) {
    const entry = path.join(root, name)
    if (fs.statSync(entry).isDirectory()) files.syncFolder(entry)
  }
}
