import {
  addressList,
  boolean,
  choice,
  custom,
  defineOptions,
  duration,
  integer,
  isHostPort,
  type OptionsOf,
  OptionValueError,
  Pattern,
  readUrlOrAddress,
  text,
  textList,
} from '@tsq/daemon'
import { isValidName, parseCount, parseDuration, parseSize } from '@tsq/protocol'

import { captureOptions } from '../pipeline/options.ts'
import { httpReplayOptions } from './http/options.ts'
import { REQUEST_KEYS, requestKeyFor } from './http/sample-key.ts'
import { isUrl, urlProblem } from './http/targets.ts'
import { parseRename } from './nsq/rename-rule.ts'
import { keyReaderFor, SAMPLE_KEYS } from './sampling.ts'
import type { ScheduleOptions } from './schedule.ts'
import { parseTarget } from './target/targets.ts'

export interface Rate {
  readonly publishes: number
  readonly bytes: number
}

/** Packets arrive up to a second late, and publishes wait up to a second in a block. */
export const LIVE_DELAY_MS = 3_000
const LIVE_DROP_AFTER_MS = 10_000
const NO_LIMIT: Rate = { publishes: Infinity, bytes: Infinity }
const SELECTION = 'Selection and changes'
const TIME = 'Timing'

/** The values of `--include`. */
export type ResponseKind = 'ok' | 'unknown' | 'refused'
const RESPONSE_KINDS: readonly ResponseKind[] = ['ok', 'unknown', 'refused']

/** A value compiled from text. It serializes as that text, so that `--state` can compare two replays. */
export interface Compiled {
  readonly text: string
}

interface NamePattern extends Compiled {
  readonly matches: (name: string) => boolean
}

/** Reports a parser's error as an invalid flag value. */
function parsed<T>(parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    throw new OptionValueError((error as Error).message)
  }
}

function isCompiled(value: unknown): value is Compiled | undefined {
  return value === undefined || (typeof value === 'object' && value !== null && 'text' in value)
}

function pattern(flag: string, doc: string) {
  return custom<NamePattern | undefined>({
    flag,
    default: undefined,
    typeName: 'pattern',
    group: SELECTION,
    doc,
    parse: (given) => {
      const compiled = parsed(() => new Pattern(given))
      return { text: given, matches: (name) => compiled.matches(name) }
    },
    format: (value) => value?.text ?? '',
    accepts: (value): value is NamePattern | undefined => isCompiled(value),
  })
}

export const replayOptions = defineOptions({
  targets: addressList({
    flag: 'to',
    use: readTarget,
    doc: 'nsqd to publish to, host:port, or the URL of an HTTP server. With recorded=target, such as 10.0.0.1:4150=127.0.0.1:4150, it gets only the traffic of that recorded server',
    check: (given) => given.map(problemOfTarget).find((problem) => problem !== undefined),
  }),
  targetApis: addressList({
    flag: 'to-http',
    use: readTarget,
    doc: 'HTTP address of each nsqd in --to, in the same order: host:port or an https URL. Only publishes to one channel need it. The default is the port after the TCP port',
    check: (given) => given.map(problemOfTarget).find((problem) => problem !== undefined),
  }),
  lookupdHttpAddresses: addressList({
    flag: 'lookupd-http-address',
    doc: 'nsqlookupd whose nsqds are the targets, host:port; connections are split among them',
  }),
  targetMode: choice({
    flag: 'targets',
    choices: ['mirror', 'split'],
    default: 'mirror',
    doc: 'with several targets, whether to publish everything to each, or to split the connections among them',
  }),
  isSameCluster: boolean({
    flag: 'same-cluster',
    default: false,
    doc: 'allow sending to an nsqd or HTTP server that the traffic was recorded from',
  }),
  keepsIds: boolean({
    flag: 'keep-ids',
    default: false,
    doc: 'send the recorded ids of messages, so that nsqd drops those that it has stored recently. By default each replay adds a suffix of its own',
  }),
  isLive: boolean({
    flag: 'live',
    default: false,
    doc: 'capture publishes now and replay them three seconds later, without a recording',
  }),
  state: text({
    flag: 'state',
    default: '',
    doc: 'file that tracks acknowledged publishes, so that the same command resumes after an interruption',
  }),
  isDryRun: boolean({
    flag: 'dry-run',
    default: false,
    doc: 'print what would be sent and how long it would take, without sending. --middleware and --transform do run',
  }),
  maxConnections: custom<number>({
    flag: 'connections',
    default: 100,
    typeName: 'int',
    doc: 'maximum number of connections per target, or keep for one per recorded connection. Publishes and requests of one connection stay in order',
    parse: (given) => {
      const count = given === 'keep' ? Infinity : Number(given)
      // In many locales `1.000` means a thousand.
      const isWhole = Number.isInteger(count) && !/\.\d{3}$/.test(given)
      if (count === Infinity || (isWhole && count > 0)) return count
      throw new OptionValueError('must be a number above 0, or keep')
    },
    format: String,
    accepts: (value): value is number => typeof value === 'number' && value > 0,
  }),
  giveUpAfterMs: duration({
    flag: 'give-up-after',
    default: 60_000,
    min: 1,
    doc: 'how long to retry while a target is down, or to wait for a stalled --middleware',
  }),
  speed: custom<number>({
    flag: 'speed',
    default: 1,
    typeName: 'factor',
    group: TIME,
    doc: 'speed relative to the recording, or max for as fast as the targets respond',
    parse: (given) => {
      const speed = given === 'max' ? Infinity : Number(given)
      if (speed > 0) return speed
      throw new OptionValueError('must be a number above 0, or max')
    },
    format: String,
    accepts: (value): value is number => typeof value === 'number' && value > 0,
  }),
  maxGapMs: duration({
    flag: 'max-gap',
    default: 0,
    group: TIME,
    doc: 'maximum pause in the replayed traffic; longer pauses are shortened. 0 keeps all pauses',
  }),
  rate: custom<Rate>({
    flag: 'rate',
    default: NO_LIMIT,
    typeName: 'rate',
    group: TIME,
    doc: 'maximum publishes or bytes per second, such as 500 or 10MB; the rest is delayed',
    parse: (given) => {
      const plain = given.replace(/\/s$/, '')
      const publishes = parseCount(plain) ?? 0
      if (publishes > 0) return { ...NO_LIMIT, publishes }
      // `10k` could be meant as a count.
      const bytes = /[km]$/.test(plain) ? undefined : parseSize(plain)
      if (bytes === undefined || bytes === 0)
        throw new OptionValueError('must be a size such as 100MB, or a count, above 0')
      return { ...NO_LIMIT, bytes }
    },
    format: () => '',
    accepts: (value): value is Rate => typeof value === 'object' && value !== null,
  }),
  dropAfterMs: custom<number | undefined>({
    flag: 'late',
    default: undefined,
    typeName: 'wait or drop:time',
    group: TIME,
    doc: 'what to do with late publishes: wait sends them anyway, and drop:1s drops those more than a second late. The default is wait, or drop:10s with --live',
    parse: (given) => {
      const [, time] = /^drop:(.+)$/.exec(given) ?? []
      const latestMs = given === 'wait' ? Infinity : parseDuration(time ?? '')
      if (latestMs !== undefined && latestMs > 0) return latestMs
      throw new OptionValueError('must be wait or drop:DURATION, such as drop:1s')
    },
    format: (value) => (value === undefined ? '' : `drop:${value}ms`),
    accepts: (value): value is number | undefined =>
      value === undefined || typeof value === 'number',
  }),
  isPrecise: boolean({
    flag: 'precise',
    default: false,
    group: TIME,
    doc: 'schedule on a separate thread, which is more precise than timers',
  }),
  rounds: integer({
    flag: 'loop',
    default: 1,
    min: 1,
    group: TIME,
    doc: 'number of times to replay. Each round gives messages that have an id a new one',
  }),
  skipMs: duration({
    flag: 'skip',
    default: 0,
    group: TIME,
    doc: 'recorded time to skip at the beginning',
  }),
  lengthMs: duration({
    flag: 'for',
    default: 0,
    group: TIME,
    doc: 'recorded time to replay; 0 for all',
  }),
  topics: pattern(
    'topics',
    'replay only topics whose whole name matches this regular expression, such as orders.*',
  ),
  excluded: pattern('exclude', 'skip topics whose whole name matches this regular expression'),
  renamed: textList({
    flag: 'map',
    group: SELECTION,
    doc: 'rename a topic, such as orders=orders_test. A rule for * applies to all other topics',
    check: (given) => given.map(problemOfRename).find((problem) => problem !== undefined),
  }),
  renamedBy: textList({
    flag: 'map-re',
    group: SELECTION,
    doc: 'rename topics by regular expression, such as s/^(.*)$/replay_$1/; --map takes precedence',
    check: (given) => {
      try {
        given.map(parseRename)
        return undefined
      } catch (error) {
        return (error as Error).message
      }
    },
  }),
  filter: custom<Compiled | undefined>({
    flag: 'filter',
    default: undefined,
    typeName: 'expression',
    group: SELECTION,
    doc: "use only publishes that match, such as 'bytes < 1MB && body.json.user == 7'. The names are topic, cmd, error, client, nsqd, client_id, conn, bytes, defer, body and body.json.PATH. HTTP exchanges have the names of tsq sniff --protocol=http",
    // The protocol decides which names it may use.
    parse: (given) => ({ text: given }),
    format: (value) => value?.text ?? '',
    accepts: isCompiled,
  }),
  sample: custom<number>({
    flag: 'sample',
    default: 1,
    typeName: 'percent',
    group: SELECTION,
    doc: 'share of the publishes to replay, such as 10%; the sample is the same in every run',
    parse: (given) => {
      const share = Number(given.replace(/%$/, '')) / 100
      if (share > 0 && share <= 1) return share
      throw new OptionValueError('must be a percentage such as 10%')
    },
    format: (share) => `${share * 100}%`,
    accepts: (value): value is number => typeof value === 'number',
  }),
  sampleKey: text({
    flag: 'sample-key',
    default: '',
    group: SELECTION,
    doc: `make --sample keep all messages of some keys, such as body.json.user. One of ${SAMPLE_KEYS}; for HTTP, one of ${REQUEST_KEYS}. Messages without the key are skipped and counted`,
    check: (name) =>
      name === '' || (keyReaderFor(name) ?? requestKeyFor(name)) !== undefined
        ? undefined
        : `must be one of ${SAMPLE_KEYS}; for HTTP, one of ${REQUEST_KEYS}`,
  }),
  middleware: text({
    flag: 'middleware',
    default: '',
    group: SELECTION,
    doc: 'shell command that reads publishes or HTTP exchanges as JSON Lines, in the format of "tsq recording cat", and prints those to replay. It runs before the other selection flags',
  }),
  transform: text({
    flag: 'transform',
    default: '',
    group: SELECTION,
    doc: 'JavaScript module whose default export takes { topic, bodies, client, clientId } and returns it changed, or null to skip the publish',
  }),
  deferred: choice({
    flag: 'defer',
    choices: ['keep', 'scale', 'now'],
    default: 'keep',
    group: SELECTION,
    doc: 'DPUB delays: as recorded, divided by the speed, or none',
  }),
  included: custom<readonly ResponseKind[]>({
    flag: 'include',
    default: ['ok', 'unknown'],
    typeName: 'response,...',
    group: SELECTION,
    doc: "which publishes to replay, by nsqd's recorded response: ok, refused, or unknown if it was not captured",
    parse: (given) => {
      const kinds = given.split(',').map((word) => RESPONSE_KINDS.find((kind) => kind === word))
      if (!kinds.includes(undefined)) return kinds as ResponseKind[]
      throw new OptionValueError(`must be a comma-separated list of ${RESPONSE_KINDS.join(', ')}`)
    },
    format: (kinds) => kinds.join(','),
    accepts: (value): value is readonly ResponseKind[] => Array.isArray(value),
  }),
  ...captureOptions,
  ...httpReplayOptions,
})

export type ReplayValues = OptionsOf<typeof replayOptions>

export function scheduleOptionsOf({ speed, maxGapMs, rate }: ReplayValues): ScheduleOptions {
  return {
    speed,
    maxGapMs: maxGapMs === 0 ? Infinity : maxGapMs,
    maxPublishes: rate.publishes,
    maxBytes: rate.bytes,
  }
}

export function dropAfterMsOf({ dropAfterMs, isLive }: ReplayValues): number {
  return dropAfterMs ?? (isLive ? LIVE_DROP_AFTER_MS : Infinity)
}

function readTarget(written: string): { readonly address: string } {
  const { address, from } = parseTarget(written)
  return { address: (from === undefined ? '' : `${from}=`) + readUrlOrAddress(address).address }
}

function problemOfTarget(given: string): string | undefined {
  const { address, from } = parseTarget(given)
  if (from !== undefined && !isHostPort(from)) return `${from || given} must be host:port`
  if (isUrl(address)) return urlProblem(address)
  return isHostPort(address)
    ? undefined
    : `${address || given} must be host:port, or a URL for HTTP`
}

function problemOfRename(rule: string): string | undefined {
  const [from = '', to = ''] = rule.split('=', 2)
  const isAll = from === '*'
  if (!rule.includes('=') || !(isAll || isValidName(from))) {
    return `${rule} must have the form orders=orders_test or *=replay_*`
  }
  const name = isAll ? to.replace('*', 'a') : to
  return isValidName(name) ? undefined : `${to} is not a valid topic name`
}
