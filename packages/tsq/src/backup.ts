// `tsq backup` and `tsq restore`.

import { createReadStream, existsSync, statSync } from 'node:fs'
import { open, rename, rm } from 'node:fs/promises'
import path from 'node:path'
import { pipeline } from 'node:stream/promises'

import { boolean } from '@tsq/daemon'
import { argument, defineVerb, optional, print, UsageError } from '@tsq/daemon/command'
import {
  backUp,
  type BackupReport,
  checkEmpty,
  type Progress,
  restoreBackup,
  verifyBackup,
} from '@tsq/nsqd'
import { formatSize } from '@tsq/protocol'

import { counted, printable, withProgress } from './output.ts'

const STANDARD_STREAM = '-'
const PROGRESS_EVERY_MS = 5_000

export const backup = defineVerb({
  options: {},
  args: {
    'data-path': argument("nsqd's data directory; nsqd may be running"),
    file: argument('the backup file to create, or - for standard output'),
  },
  examples: ['/var/lib/nsq nsqd-1.tsqbackup'],
  notes: [
    'The backup has every message that was on disk and unfinished when it began, with channels, settings and history. Partitioned topics are stored in NATS and are skipped.',
  ],
  async run({ args: { 'data-path': dataPath, file }, warn }) {
    const isPiped = file === STANDARD_STREAM
    if (isPiped && process.stdout.isTTY) throw new UsageError('redirect the output, or name a file')
    refuseDirectory(file)
    if (!isPiped && existsSync(file)) throw new Error(`${file} already exists`)
    const write = (chunks: AsyncIterable<Buffer>): Promise<void> =>
      isPiped ? pipeline(chunks, process.stdout, { end: false }) : writeAtomically(file, chunks)
    const report = await showingProgress(warn, (show) => backUp(dataPath, write, show))
    for (const note of report.notes) warn(note)
    ;(isPiped ? warn : print)(`backed up ${describe(report)}`)
  },
})

export const restore = defineVerb({
  options: {
    dryRun: boolean({
      flag: 'dry-run',
      default: false,
      doc: 'verify the backup and write nothing',
    }),
  },
  args: {
    file: argument('a backup file, or - for standard input'),
    'data-path': optional(argument('a new or empty directory; not needed with --dry-run')),
  },
  examples: ['nsqd-1.tsqbackup /var/lib/nsq', '--dry-run nsqd-1.tsqbackup'],
  notes: [
    'A damaged backup is refused and nothing is restored. If the original data path was already damaged, the backup is restored, the problems are listed and the exit code is 1.',
    "It contacts no other node. The restored node starts a new replica stream and never claims the original's.",
  ],
  async run({ options, args: { file, 'data-path': dataPath }, warn }) {
    if (file === STANDARD_STREAM && process.stdin.isTTY) {
      throw new UsageError('redirect the input, or name a file')
    }
    refuseDirectory(file)
    if (options.dryRun) {
      if (dataPath !== undefined) checkEmpty(dataPath)
      const report = await showingProgress(warn, (show) => verifyBackup(sourceOf(file), show))
      print(`verified ${describe(report)}`)
      return true
    }
    if (dataPath === undefined)
      throw new UsageError('missing <data-path>: a new or empty directory')
    const report = await showingProgress(warn, (show) =>
      restoreBackup(sourceOf(file), dataPath, show),
    )
    for (const note of report.notes) warn(note)
    for (const { where, text } of report.problems) warn(printable(`problem: ${where} ${text}`))
    print(`restored ${describe(report)}`)
    return report.problems.length === 0
  },
})

function refuseDirectory(file: string): void {
  if (file === STANDARD_STREAM || !statSync(file, { throwIfNoEntry: false })?.isDirectory()) return
  throw new UsageError(`<file> is a directory: ${file}`)
}

function sourceOf(file: string): AsyncIterable<Buffer> {
  if (file === STANDARD_STREAM) return process.stdin
  return createReadStream(file, { highWaterMark: 1024 * 1024 })
}

/** The file gets its name only when it is complete and on disk. */
async function writeAtomically(file: string, chunks: AsyncIterable<Buffer>): Promise<void> {
  const partial = `${file}.${process.pid}.partial`
  const handle = await open(partial, 'ax', 0o600)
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

/** Without a terminal, as in a scheduled job, prints a line every few seconds. */
function showingProgress<T>(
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

function describe({ topics, bytes, createdAt }: BackupReport): string {
  return `${counted(topics, 'topic')}, ${formatSize(bytes)}, as of ${createdAt}`
}
