import {
  boolean,
  defineOptions,
  duration,
  integer,
  LOG_LEVELS,
  type LogLevel,
  type OptionsOf,
  Pattern,
  PatternError,
  size,
  text,
  textList,
} from '@tsq/daemon'

import { addressProblem, sourceOptions } from '../common/sources.ts'
import type { Compression } from './compression.ts'

const TOPICS = 'Topics'
const FILES = 'Files'
const ROTATION = 'Rotation'
const LOGGING = 'Logging'

/** Every flag of nsq_to_file. */
export const nsqToFileOptions = defineOptions({
  ...sourceOptions(
    'maximum number of messages in flight per topic, which also limits how many wait for a sync',
  ),

  topics: textList({
    flag: 'topic',
    group: TOPICS,
    doc: 'topic to archive; by default all that match --topic-pattern',
  }),
  topicPattern: text({
    flag: 'topic-pattern',
    default: '',
    group: TOPICS,
    doc: 'archive only topics whose name contains a match of this regular expression (RE2)',
  }),
  topicRefreshMs: duration({
    flag: 'topic-refresh',
    default: 60_000,
    group: TOPICS,
    doc: 'interval between polls of nsqlookupd for new topics',
  }),
  channel: text({
    flag: 'channel',
    default: 'nsq_to_file',
    group: TOPICS,
    doc: 'channel to consume, the same for every topic',
  }),
  httpConnectTimeoutMs: duration({
    flag: 'http-client-connect-timeout',
    default: 2_000,
    group: TOPICS,
    doc: 'connection timeout for topic discovery',
  }),
  httpRequestTimeoutMs: duration({
    flag: 'http-client-request-timeout',
    default: 5_000,
    group: TOPICS,
    doc: 'request timeout for topic discovery',
  }),

  outputDir: text({
    flag: 'output-dir',
    default: '/tmp',
    group: FILES,
    doc: 'directory for finished files',
  }),
  workDir: text({
    flag: 'work-dir',
    default: '',
    group: FILES,
    doc: 'directory for files in progress, on the same file system as --output-dir; empty for --output-dir',
  }),
  filenameFormat: text({
    flag: 'filename-format',
    default: '<TOPIC>.<HOST><REV>.<DATETIME>.log',
    group: FILES,
    doc: 'file name template; <TOPIC>, <HOST>, <PID>, <DATETIME> and <REV> are replaced, and / creates directories',
  }),
  datetimeFormat: text({
    flag: 'datetime-format',
    default: '%Y-%m-%d_%H',
    group: FILES,
    doc: 'strftime format of <DATETIME>, in local time',
  }),
  hostIdentifier: text({
    flag: 'host-identifier',
    default: '',
    group: FILES,
    doc: 'value of <HOST>, in which <SHORT_HOST> and <HOSTNAME> are replaced; empty for the short host name',
  }),
  gzip: boolean({ flag: 'gzip', default: false, group: FILES, doc: 'compress with gzip' }),
  gzipLevel: integer({
    flag: 'gzip-level',
    default: 6,
    group: FILES,
    doc: 'gzip level, from 1 (fastest) to 9 (smallest)',
  }),
  zstd: boolean({
    flag: 'zstd',
    default: false,
    group: FILES,
    doc: 'compress with zstd',
  }),
  skipEmptyFiles: boolean({
    flag: 'skip-empty-files',
    default: false,
    group: FILES,
    doc: 'create a file only when its first message arrives',
  }),

  syncIntervalMs: duration({
    flag: 'sync-interval',
    default: 30_000,
    group: ROTATION,
    doc: 'maximum time before messages are synced to disk and finished',
  }),
  rotateSize: size({
    flag: 'rotate-size',
    default: 0,
    group: ROTATION,
    doc: 'rotate files at this uncompressed size; 0 to disable',
  }),
  rotateIntervalMs: duration({
    flag: 'rotate-interval',
    default: 0,
    group: ROTATION,
    doc: 'rotate files at this interval; 0 to disable',
  }),

  // A text option, because NSQ reports an invalid level as a plain error, not as a flag error.
  logLevel: text({
    flag: 'log-level',
    default: 'info',
    group: LOGGING,
    doc: 'minimum level to log: debug, info, warn, error or fatal',
  }),
  logPrefix: text({
    flag: 'log-prefix',
    default: '[nsq_to_file] ',
    group: LOGGING,
    doc: 'prefix of every log line',
  }),
})

export type NsqToFileOptions = OptionsOf<typeof nsqToFileOptions>

/** Checks what NSQ checks even before `--version`. */
export function firstProblem(
  { logLevel }: NsqToFileOptions,
  positional: readonly string[],
): string | undefined {
  if (positional.length > 0) return `unknown arguments: [${positional.join(' ')}]`
  return levelOf(logLevel) === undefined ? '--log-level is invalid' : undefined
}

/** The first problem with the options, in NSQ's order. */
export function nsqToFileProblem(options: NsqToFileOptions): string | undefined {
  const { channel, topics, topicPattern, gzipLevel, httpConnectTimeoutMs } = options
  const { nsqdTcpAddresses, lookupdHttpAddresses } = options
  if (channel === '') return '--channel is required'
  if (httpConnectTimeoutMs <= 0) return '--http-client-connect-timeout should be positive'
  if (options.httpRequestTimeoutMs <= 0) return '--http-client-request-timeout should be positive'
  const addresses = addressProblem(nsqdTcpAddresses, lookupdHttpAddresses)
  if (addresses !== undefined) return addresses.replace(/required$/, 'required.')
  if (gzipLevel < 1 || gzipLevel > 9) {
    return `invalid --gzip-level value (${gzipLevel}), should be 1-9`
  }
  if (topics.length === 0 && topicPattern === '') return '--topic or --topic-pattern required'
  if (topics.length === 0 && lookupdHttpAddresses.length === 0) {
    return '--lookupd-http-address must be specified when no --topic specified'
  }
  return ownProblem(options)
}

/** Checks values that nsq_to_file 1.3.0 accepts, with unwanted effects. */
function ownProblem(options: NsqToFileOptions): string | undefined {
  if (options.syncIntervalMs <= 0) return '--sync-interval should be positive'
  if (options.topicRefreshMs <= 0) return '--topic-refresh should be positive'
  if (options.maxInFlight <= 0) return '--max-in-flight should be positive'
  if (options.gzip && options.zstd) return 'use --gzip or --zstd not both'
  try {
    topicFilter(options.topicPattern)
  } catch (error) {
    if (!(error instanceof PatternError)) throw error
    return `--topic-pattern is invalid: ${error.message}`
  }
  return undefined
}

export function compressionOf({ gzip, zstd }: NsqToFileOptions): Compression {
  if (gzip) return 'gzip'
  return zstd ? 'zstd' : 'none'
}

/** Parses a log level, ignoring case. */
export function levelOf(word: string): LogLevel | undefined {
  return LOG_LEVELS.find((level) => level === word.toLowerCase())
}

/** @throws {PatternError} */
export function topicFilter(expression: string): (topic: string) => boolean {
  if (expression === '') return () => true
  const pattern = new Pattern(expression)
  return (topic) => pattern.occursIn(topic)
}
