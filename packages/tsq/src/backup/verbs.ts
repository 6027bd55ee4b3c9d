// `tsq backup` and `tsq restore`.

import { statSync } from 'node:fs'

import {
  boolean,
  connectionOption,
  type ConnectionUse,
  type OptionsOf,
  textList,
} from '@tsq/daemon'
import { argument, defineVerb, optional, print, UsageError } from '@tsq/daemon/command'
import {
  backUp,
  type BackupReport,
  checkEmpty,
  identifyBackup,
  restoreBackup,
  verifyBackup,
} from '@tsq/nsqd'
import { connectionProblems, maxBytesOption, natsConnectionOptions } from '@tsq/cluster/backup'
import { formatSize } from '@tsq/protocol'

import { HTTP_USE } from '../common/nodes.ts'
import { counted, printable } from '../common/output.ts'
import { safetyOptions } from '../common/safety.ts'
import { backUpFromNats, restoreToNats, verify } from './cluster.ts'
import { coverageOptions } from './coverage.ts'
import { refuseDirectory, showingProgress, sourceOf, STANDARD_STREAM, writerOf } from './files.ts'

const FILE = 'the backup file to create, or - for standard output'

const NATS_USE: ConnectionUse = {
  addresses: ['replicate-to'],
  byDefault: ({ nats }) => nats,
  logins: ['replicate-tls-root-ca-file', 'replicate-tls-cert', 'replicate-tls-key', 'cluster-name'],
}

export const backup = defineVerb({
  options: {
    connectionFile: connectionOption({ uses: [NATS_USE, HTTP_USE] }),
    ...natsConnectionOptions,
    ...coverageOptions,
  },
  args: {
    'data-path': {
      doc: "nsqd's data directory, to back up one node's local topics instead of the cluster; nsqd may be running",
      isOptional: true,
      take: (words) => (words.length > 1 ? words.shift() : undefined),
    },
    file: argument(FILE),
  },
  examples: ['/var/lib/nsq nsqd-1.tsqbackup', '--replicate-to=nats://nats:4222 cluster.tsqbackup'],
  notes: [
    "A node's backup is for its local topics. It has every message that was on disk and unfinished when it began, with channels, settings and history. If a segment with unfinished messages was removed or truncated, the rest is backed up, the problems are listed and the exit code is 1.",
    'With `--replicate-to`, or a connection file and no data path, it backs up all replicated data of a cluster from NATS instead: its topics with their settings and channels, and its schedules. It names the local topics, and anything that has not moved to its leader yet. If NATS had already lost some of that, the rest is backed up, the problems are listed and the exit code is 1.',
  ],
  async run({ options, args: { 'data-path': dataPath, file }, warn, ignore }) {
    if (isForCluster(options, dataPath)) return backUpFromNats(options, file, warn)
    if (dataPath === undefined)
      throw new UsageError(
        `missing <file>: ${FILE}. A cluster's backup needs --replicate-to, or a connection file with replicate_to`,
      )
    ignore(['connectionFile', ...Object.keys(coverageOptions)], 'with <data-path>')
    const write = writerOf(file)
    const report = await showingProgress(warn, (show) => backUp(dataPath, write, show))
    warnOf(report, warn)
    ;(file === STANDARD_STREAM ? warn : print)(`backed up ${describe(report)}`)
    return report.problems.length === 0
  },
})

export const restore = defineVerb({
  options: {
    dryRun: boolean({
      flag: 'dry-run',
      default: false,
      doc: 'verify the backup and write nothing',
    }),
    topics: {
      ...textList({
        flag: 'topic',
        doc: "restore only this topic of a cluster's backup, with its dead letters and schedules",
      }),
      parse: (names) => names.split(',').map((name) => name.trim()),
    },
    replace: boolean({
      flag: 'replace',
      default: false,
      doc: 'discard the messages that the restored topics have in the cluster now; it counts them and asks, and without a terminal needs --yes',
    }),
    yes: safetyOptions.yes,
    connectionFile: connectionOption({ uses: [NATS_USE] }),
    ...natsConnectionOptions,
    replicateMaxBytes: maxBytesOption,
  },
  args: {
    file: argument('a backup file, or - for standard input'),
    'data-path': optional(
      argument('a new or empty directory; not needed with --dry-run or --replicate-to'),
    ),
  },
  examples: [
    'nsqd-1.tsqbackup /var/lib/nsq',
    '--dry-run nsqd-1.tsqbackup',
    '--replicate-to=nats://nats:4222 --topic=orders cluster.tsqbackup',
  ],
  notes: [
    'A damaged backup is refused and nothing is restored. If the original was already damaged, the backup is restored, the problems are listed and the exit code is 1.',
    'Restoring a data path contacts no other node. If the backup has messages of replicated topics, as one from 0.9.0 does, the restored node moves them to their leaders by itself.',
    "A cluster's backup is restored with `--replicate-to` or a connection file, whether or not its nodes are running. Each shard pauses while it is written. If the restore fails, run it again: it continues where it stopped.",
  ],
  async run({ options, args: { file, 'data-path': dataPath }, warn, isGiven }) {
    if (file === STANDARD_STREAM && process.stdin.isTTY) {
      throw new UsageError('redirect the input, or name a file')
    }
    refuseDirectory(file)
    // A default connection file must not keep a dry run from verifying a node's backup, or make it need NATS.
    const onlyVerifies =
      options.dryRun && options.connectionFile !== '' && !isGiven('connectionFile')
    if (!onlyVerifies && isForCluster(options, dataPath)) return restoreToNats(options, file, warn)
    const checkNodeFlags = (): void => {
      if (options.topics.length === 0 && !options.replace) return
      throw new UsageError("--topic and --replace are for a cluster's backup, with --replicate-to")
    }
    if (options.dryRun) {
      if (dataPath !== undefined) checkEmpty(dataPath)
      const { isOfCluster, source } = await identifyBackup(sourceOf(file))
      if (isOfCluster && dataPath === undefined) {
        const bytes = file === STANDARD_STREAM ? 0 : statSync(file).size
        return verify(source, bytes, options.topics, warn)
      }
      checkNodeFlags()
      const report = await showingProgress(warn, (show) => verifyBackup(source, show))
      warnOf(report, warn)
      print(`verified ${describe(report)}`)
      return report.problems.length === 0
    }
    checkNodeFlags()
    if (dataPath === undefined) {
      throw new UsageError(
        "missing <data-path>: a new or empty directory, or --replicate-to for a cluster's backup",
      )
    }
    const report = await showingProgress(warn, (show) =>
      restoreBackup(sourceOf(file), dataPath, show),
    )
    warnOf(report, warn)
    print(`restored ${describe(report)}`)
    return report.problems.length === 0
  },
})

/** @throws {UsageError} */
function isForCluster(
  options: OptionsOf<typeof natsConnectionOptions> & { readonly connectionFile: string },
  dataPath: string | undefined,
): boolean {
  const [problem] = connectionProblems(options)
  if (problem !== undefined) throw new UsageError(problem)
  if (options.replicateTo === '') return false
  if (dataPath === undefined) return true
  if (options.connectionFile !== '') return false
  throw new UsageError('give either <data-path> for one node, or --replicate-to for a cluster')
}

function warnOf({ notes, problems }: BackupReport, warn: (text: string) => void): void {
  for (const note of notes) warn(note)
  for (const { where, text } of problems) warn(printable(`problem: ${where} ${text}`))
}

function describe({ topics, bytes, createdAt }: BackupReport): string {
  return `${counted(topics, 'topic')}, ${formatSize(bytes)}, as of ${createdAt}`
}
