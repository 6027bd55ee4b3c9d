// `tsq backup` and `tsq restore` with `--replicate-to`.

import { print } from '@tsq/daemon/command'
import { stayAlive, SystemClock } from '@tsq/nsqd'
import {
  backUpCluster,
  type ClusterBackupReport,
  type ClusterContext,
  type NatsConnectionOptions,
  restoreCluster,
  summarize,
  verifyClusterBackup,
  withCluster,
} from '@tsq/cluster/backup'
import { formatSize } from '@tsq/protocol'

import { counted, printable } from '../common/output.ts'
import { confirmLoss } from '../common/safety.ts'
import { coverageNotes, type CoverageOptions } from './coverage.ts'
import { openSeekable, readRange, showingProgress, STANDARD_STREAM, writerOf } from './files.ts'
import { counting, withFileSize } from './file-size.ts'

type Warn = (text: string) => void

interface RestoreOptions extends NatsConnectionOptions {
  readonly topics: readonly string[]
  readonly replace: boolean
  readonly dryRun: boolean
  readonly yes: boolean
}

export async function backUpFromNats(
  options: NatsConnectionOptions & CoverageOptions,
  file: string,
  warn: Warn,
): Promise<boolean> {
  const store = writerOf(file)
  let fileBytes = 0
  const write = (chunks: AsyncIterable<Buffer>): Promise<void> =>
    store(counting(chunks, (bytes) => (fileBytes += bytes)))
  const report = await connected(options, 'tsq backup', (context) =>
    showingProgress(warn, (show) => backUpCluster(context, write, show)),
  )
  for (const note of await coverageNotes(options, report)) warn(printable(note))
  return conclude(
    'backed up',
    withFileSize(report, fileBytes, warn),
    warn,
    file === STANDARD_STREAM ? warn : print,
  )
}

/** Checks a backup without a connection to NATS. */
export async function verify(
  source: AsyncIterable<Buffer>,
  totalBytes: number,
  topics: readonly string[],
  warn: Warn,
): Promise<boolean> {
  let fileBytes = 0
  const chunks = counting(source, (bytes) => (fileBytes += bytes))
  const backup = await showingProgress(warn, (show) =>
    verifyClusterBackup(chunks, totalBytes, show),
  )
  const report = summarize(backup, topics)
  return conclude(
    'verified',
    topics.length > 0 ? report : withFileSize(report, fileBytes, warn),
    warn,
  )
}

export async function restoreToNats(
  options: RestoreOptions,
  file: string,
  warn: Warn,
): Promise<boolean> {
  const { topics, replace: replaces, dryRun: isDryRun } = options
  await using handle = await openSeekable(file)
  const read = (from: number, to: number): AsyncIterable<Buffer> => readRange(handle, from, to)
  const { size } = await handle.stat()
  const backup = await showingProgress(warn, (show) =>
    verifyClusterBackup(read(0, size), size, show),
  )
  const ask = options.yes ? undefined : confirmDiscarding
  const report = await connected(options, 'tsq restore', (context) =>
    showingProgress(warn, (onProgress) =>
      restoreCluster(context, backup, read, {
        topics,
        replaces,
        isDryRun,
        onProgress,
        confirm: ask,
      }),
    ),
  )
  for (const note of report.notes) warn(printable(note))
  return conclude(isDryRun ? 'would restore' : 'restored', report, warn)
}

function confirmDiscarding(discarded: readonly string[]): Promise<void> {
  const lost = printable(discarded.join(', and '))
  return confirmLoss(`--replace discards ${lost}`, `Discard ${lost}?`)
}

/** Returns whether nothing is missing. */
function conclude(verb: string, report: ClusterBackupReport, warn: Warn, say = print): boolean {
  const { partitionedTopics, otherTopics, schedules, bytes, createdAt, problems } = report
  for (const problem of problems) warn(printable(`problem: ${problem}`))
  const parts = [
    counted(partitionedTopics.length, 'replicated topic'),
    counted(otherTopics.length, 'other topic'),
    counted(schedules, 'named schedule'),
    formatSize(bytes),
  ]
  const caveat = problems.length === 0 ? '' : `, INCOMPLETE: ${counted(problems.length, 'problem')}`
  say(printable(`${verb} ${parts.join(', ')}, as of ${createdAt}${caveat}`))
  return problems.length === 0
}

function connected<T>(
  options: NatsConnectionOptions,
  name: string,
  work: (context: ClusterContext) => Promise<T>,
): Promise<T> {
  return withCluster(options, name, new SystemClock(), (context) => stayAlive(work(context)))
}
