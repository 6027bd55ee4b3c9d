import fs from 'node:fs'
import path from 'node:path'
import { promisify } from 'node:util'

import { PADDING_BYTE } from '@tsq/broker'
import { BackupError, type OnProgress } from '@tsq/cluster'

import { NodeFiles } from '../../system/node-files.ts'
import { whyNoDataPath } from '../no-data-path.ts'
import { encodeBackup, type Manifest } from './format.ts'
import { findLosses } from './losses.ts'
import { isOverwritten } from './overwritten.ts'
import { type BackupReport, progressOf, reportOf } from './report.ts'
import { Snapshot, type SnapshotFile } from './snapshot.ts'

const CHUNK_BYTES = 1024 * 1024
const read = promisify(fs.read)

/**
 * Backs up a data path, whether or not an nsqd runs on it. Changes nothing there.
 *
 * @param write stores the chunks of the backup.
 * @param onProgress first called once the contents of the backup are fixed.
 * @throws {BackupError}, or what the file system reports.
 */
export async function backUp(
  dataPath: string,
  write: (chunks: AsyncIterable<Buffer>) => Promise<void>,
  onProgress?: OnProgress,
): Promise<BackupReport> {
  if (fs.statSync(path.join(dataPath, 'topics'), { throwIfNoEntry: false }) === undefined) {
    throw new BackupError(whyNoDataPath(dataPath))
  }
  const createdAt = new Date().toISOString()
  using snapshot = Snapshot.take(dataPath)
  const problems = findLosses(dataPath, snapshot.files)
  const manifest: Manifest = {
    createdAt,
    files: snapshot.files.map((file) => ({ path: file.path, bytes: file.bytes })),
    ...(problems.length > 0 && { problems }),
  }
  const notes = leftOut(dataPath, manifest)
  const count = progressOf(manifest, onProgress)
  async function* contents(): AsyncGenerator<Buffer> {
    for (const file of snapshot.files) {
      for await (const chunk of chunksOf(file)) {
        count(file.path, chunk.length)
        yield chunk
      }
      snapshot.release(file.path)
    }
  }
  await write(encodeBackup(manifest, contents()))
  return reportOf(manifest, notes)
}

async function* chunksOf(file: SnapshotFile): AsyncGenerator<Buffer> {
  if ('content' in file) {
    yield file.content
    return
  }
  for (let at = 0; at < file.paddingStart;) {
    const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, file.paddingStart - at))
    const { bytesRead } = await read(file.descriptor, chunk, 0, chunk.length, at)
    if (bytesRead === 0) throw truncated(file)
    at += bytesRead
    yield chunk.subarray(0, bytesRead)
  }
  if (isOverwritten(file)) throw truncated(file)
  // These bytes cannot be left out, since the last message may end in some of them.
  for (let at = file.paddingStart; at < file.bytes; at += CHUNK_BYTES) {
    yield Buffer.alloc(Math.min(CHUNK_BYTES, file.bytes - at), PADDING_BYTE)
  }
}

function truncated(file: SnapshotFile): BackupError {
  return new BackupError(
    `nsqd truncated ${file.path} during the backup, as it does on a full disk; try again`,
  )
}

function leftOut(dataPath: string, { files }: Manifest): string[] {
  const system = new NodeFiles()
  const notes = system
    .list(path.join(dataPath, 'adopted'))
    .filter((name) => !files.some((file) => file.path.startsWith(`adopted/${name}/`)))
    .map((name) => `skipped adopted/${name}: it is an incomplete copy of a replica stream`)
  if (system.list(path.join(dataPath, 'shards')).length > 0)
    notes.push(
      "skipped shards/: replicated topics are in the cluster's backup, with --replicate-to",
    )
  return notes
}
