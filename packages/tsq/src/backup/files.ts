// Reading and writing backup files, and showing the progress.

import { createReadStream, rmSync, statSync } from 'node:fs'
import { type FileHandle, mkdtemp, open, rename, rm } from 'node:fs/promises'
import { constants, tmpdir } from 'node:os'
import path from 'node:path'
import { pipeline } from 'node:stream/promises'

import { exists } from '@tsq/daemon'
import { UsageError } from '@tsq/daemon/command'
import type { Progress } from '@tsq/nsqd'
import { formatSize } from '@tsq/protocol'

import { withProgress } from '../common/output.ts'

export const STANDARD_STREAM = '-'
const PROGRESS_EVERY_MS = 5_000
const CHUNK_BYTES = 1024 * 1024
const ENDING_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

export type WriteChunks = (chunks: AsyncIterable<Buffer>) => Promise<void>

/** @throws unless the backup can be written there without replacing anything. */
export function writerOf(file: string): WriteChunks {
  if (file === STANDARD_STREAM) {
    if (process.stdout.isTTY) throw new UsageError('redirect the output, or name a file')
    return (chunks) => pipeline(chunks, process.stdout, { end: false })
  }
  refuseDirectory(file)
  if (exists(file)) throw new Error(`${file} already exists`)
  return (chunks) => writeAtomically(file, chunks)
}

/** Opens a backup so that it can be read twice. A pipe is first copied to a temporary file, which is gone once it is closed. */
export async function openSeekable(file: string): Promise<FileHandle> {
  if (file !== STANDARD_STREAM && statSync(file).isFile()) return open(file)
  let handle: FileHandle | undefined
  try {
    const folder = await mkdtemp(path.join(tmpdir(), 'tsq-restore-'))
    handle = await open(path.join(folder, 'backup'), 'ax+', 0o600)
    await rm(folder, { recursive: true })
    for await (const chunk of sourceOf(file)) await handle.appendFile(chunk)
    return handle
  } catch (cause) {
    await handle?.close()
    const reason = (cause as Error).message
    throw new Error(`cannot copy the backup to ${tmpdir()} (TMPDIR): ${reason}`, { cause })
  }
}

/** The bytes `from`…`to` (exclusive), or fewer if the file ends. */
export async function* readRange(
  handle: FileHandle,
  from: number,
  to: number,
): AsyncGenerator<Buffer> {
  for (let at = from; at < to;) {
    const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, to - at))
    const { bytesRead } = await handle.read(chunk, 0, chunk.length, at)
    if (bytesRead === 0) return
    at += bytesRead
    yield chunk.subarray(0, bytesRead)
  }
}

export function refuseDirectory(file: string): void {
  if (file === STANDARD_STREAM || !statSync(file, { throwIfNoEntry: false })?.isDirectory()) return
  throw new UsageError(`<file> is a directory: ${file}`)
}

export function sourceOf(file: string): AsyncIterable<Buffer> {
  if (file === STANDARD_STREAM) return process.stdin
  return createReadStream(file, { highWaterMark: CHUNK_BYTES })
}

/** The file gets its name only when it is complete and on disk. */
async function writeAtomically(file: string, chunks: AsyncIterable<Buffer>): Promise<void> {
  const partial = `${file}.${process.pid}.partial`
  const handle = await open(partial, 'ax', 0o600)
  using _ = removeOnSignal(partial)
  try {
    for await (const chunk of chunks) await handle.appendFile(chunk)
    await handle.sync()
    await rename(partial, file)
  } finally {
    await handle.close()
    await rm(partial, { force: true })
  }
  await using folder = await open(path.dirname(file))
  await folder.sync()
}

/** Until it is disposed, a signal that ends the process first removes the file. */
function removeOnSignal(file: string): Disposable {
  const dispose = (): void => {
    for (const signal of ENDING_SIGNALS) process.off(signal, end)
  }
  const end = (signal: NodeJS.Signals): void => {
    dispose()
    try {
      rmSync(file, { force: true })
      process.kill(process.pid, signal)
    } finally {
      // The first process of a container is not ended by a signal that it does not handle.
      process.exit(128 + constants.signals[signal])
    }
  }
  for (const signal of ENDING_SIGNALS) process.on(signal, end)
  return { [Symbol.dispose]: dispose }
}

/** Without a terminal, as in a scheduled job, prints a line every few seconds. */
export function showingProgress<T>(
  warn: (text: string) => void,
  work: (show: (progress: Progress) => void) => Promise<T>,
): Promise<T> {
  if (process.stderr.isTTY) return withProgress(work)
  let shownMs = performance.now()
  return work(({ doneBytes, totalBytes }) => {
    if (performance.now() - shownMs < PROGRESS_EVERY_MS) return
    shownMs = performance.now()
    warn(`${formatSize(doneBytes)} of ${formatSize(totalBytes)}`)
  })
}
