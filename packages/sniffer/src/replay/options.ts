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
  text,
  textList,
} from '@tsq/daemon'
import { isValidName, parseCount, parseDuration, parseSize } from '@tsq/protocol'

import { sniffOptions } from '../command/options.ts'
import { compilePublishFilter, type PublishFilter } from '../filter/publish-filter.ts'
import { recordOptions } from '../record/options.ts'
import { parseRename } from './choice.ts'
import { parseTarget } from './target/targets.ts'

export interface Rate {
  readonly publishes: number
  readonly bytes: number
}

const NO_LIMIT: Rate = { publishes: Infinity, bytes: Infinity }
const WHAT = 'What is played'
const TIME = 'Time'
const LIVE = 'With --live'

/** Which answers of nsqd a publish may have had to be played. */
export type Answer = 'ok' | 'unknown' | 'refused'
const ANSWERS: readonly Answer[] = ['ok', 'unknown', 'refused']

/** Something made from a text. As JSON it is that text, so that two replays can be compared. */
export interface Given {
  readonly text: string
}

interface NamePattern extends Given {
  readonly matches: (name: string) => boolean
}

export interface GivenFilter extends Given {
  readonly accepts: PublishFilter
}

/** Says as the mistake of a flag what a parser throws. */
function parsed<T>(parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    throw new OptionValueError((error as Error).message)
  }
}

function isGiven(value: unknown): value is Given | undefined {
  return value === undefined || (typeof value === 'object' && value !== null && 'text' in value)
}

function pattern(flag: string, doc: string) {
  return custom<NamePattern | undefined>({
    flag,
    default: undefined,
    typeName: 'pattern',
    group: WHAT,
    doc,
    parse: (given) => {
      const compiled = parsed(() => new Pattern(given))
      return { text: given, matches: (name) => compiled.matches(name) }
    },
    format: (value) => value?.text ?? '',
    accepts: (value): value is NamePattern | undefined => isGiven(value),
  })
}

export const replayOptions = defineOptions({
  targets: addressList({
    flag: 'to',
    doc: 'an nsqd to publish to, host:port; repeat it for more. 10.0.0.1:4150=127.0.0.1:4150 publishes to the second what the first one got',
    check: (given) => given.map(problemOfTarget).find((problem) => problem !== undefined),
  }),
  lookupdHttpAddresses: addressList({
    flag: 'lookupd-http-address',
    doc: 'an nsqlookupd whose nsqds get it, dealt by connection, host:port',
  }),
  dealt: choice({
    flag: 'targets',
    choices: ['mirror', 'split'],
    default: 'mirror',
    doc: 'with several: publish everything to each, or deal it to them by connection',
  }),
  isSameCluster: boolean({
    flag: 'same-cluster',
    default: false,
    doc: 'publish to an nsqd that the recording comes from, too',
  }),
  isLive: boolean({
    flag: 'live',
    default: false,
    doc: 'play no recording, but what is published now: record and replay in one, three seconds later',
  }),
  state: text({
    flag: 'state',
    default: '',
    doc: 'a file that remembers what the targets have. The same command goes on from there after an interruption',
  }),
  isDryRun: boolean({
    flag: 'dry-run',
    default: false,
    doc: 'publish nothing; say what would be published, and how long it would take',
  }),
  maxConnections: custom<number>({
    flag: 'connections',
    default: 100,
    typeName: 'int',
    doc: 'most connections to each target; keep for one for each that was recorded. What was published on one connection stays in order',
    parse: (given) => {
      const count = given === 'keep' ? Infinity : Number(given)
      if (count === Infinity || (Number.isInteger(count) && count > 0)) return count
      throw new OptionValueError('must be a number above 0, or keep')
    },
    format: String,
    accepts: (value): value is number => typeof value === 'number' && value > 0,
  }),
  giveUpAfterMs: duration({
    flag: 'give-up-after',
    default: 60_000,
    min: 1,
    doc: 'how long to try again while a target is away',
  }),
  speed: custom<number>({
    flag: 'speed',
    default: 1,
    typeName: 'factor',
    group: TIME,
    doc: 'how many times as fast as recorded; max for as fast as the targets answer',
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
    doc: 'shorten longer pauses to this; 0 to keep them',
  }),
  rate: custom<Rate>({
    flag: 'rate',
    default: NO_LIMIT,
    typeName: 'rate',
    group: TIME,
    doc: 'publish no more a second than this, such as 500 or 10MB. The rest waits',
    parse: (given) => {
      const plain = given.replace(/\/s$/, '')
      const publishes = parseCount(plain) ?? 0
      if (publishes > 0) return { ...NO_LIMIT, publishes }
      // `10k` could be meant as a count.
      const bytes = /[km]$/.test(plain) ? undefined : parseSize(plain)
      if (bytes === undefined)
        throw new OptionValueError('must be a size such as 100MB, or a count')
      return { ...NO_LIMIT, bytes: Math.max(1, bytes) }
    },
    format: () => '',
    accepts: (value): value is Rate => typeof value === 'object' && value !== null,
  }),
  dropAfterMs: custom<number | undefined>({
    flag: 'late',
    default: undefined,
    typeName: 'wait or drop:time',
    group: TIME,
    doc: 'what happens to publishes that are late: wait sends them all the same, drop:1s leaves out those that are more than a second late. drop:10s with --live',
    parse: (given) => {
      const [, time] = /^drop:(.+)$/.exec(given) ?? []
      const latestMs = given === 'wait' ? Infinity : parseDuration(time ?? '')
      if (latestMs !== undefined && latestMs > 0) return latestMs
      throw new OptionValueError('must be wait, or such as drop:1s')
    },
    format: (value) => (value === undefined ? '' : `drop:${value}ms`),
    accepts: (value): value is number | undefined =>
      value === undefined || typeof value === 'number',
  }),
  isPrecise: boolean({
    flag: 'precise',
    default: false,
    group: TIME,
    doc: 'wait on a thread of its own, which ends closer to the time than timers do',
  }),
  rounds: integer({ flag: 'loop', default: 1, min: 1, group: TIME, doc: 'how often to play it' }),
  skipMs: duration({
    flag: 'skip',
    default: 0,
    group: TIME,
    doc: 'leave out so much of the beginning, in recorded time',
  }),
  lengthMs: duration({
    flag: 'for',
    default: 0,
    group: TIME,
    doc: 'play only so much, in recorded time; 0 for all',
  }),
  topics: pattern('topics', 'only topics whose whole name fits this expression, such as orders.*'),
  excluded: pattern('exclude', 'leave out topics whose whole name fits this'),
  renamed: textList({
    flag: 'map',
    group: WHAT,
    doc: 'publish to another topic, such as orders=orders_test. Without a rule of their own, topics go by that for *, if there is one',
    check: (given) => given.map(problemOfRename).find((problem) => problem !== undefined),
  }),
  renamedBy: textList({
    flag: 'map-re',
    group: WHAT,
    doc: 'the same by a regular expression, such as s/^(.*)$/replay_$1/. Rules of --map come first',
    check: (given) => {
      try {
        given.map(parseRename)
        return undefined
      } catch (error) {
        return (error as Error).message
      }
    },
  }),
  filter: custom<GivenFilter | undefined>({
    flag: 'filter',
    default: undefined,
    typeName: 'expression',
    group: WHAT,
    doc: "play only what it holds for, such as 'bytes < 1MB && body.json.user == 7'. It may name topic, cmd, error, client, nsqd, client_id, conn, bytes, defer, body and body.json.PATH",
    parse: (given) => ({ text: given, accepts: parsed(() => compilePublishFilter(given)) }),
    format: (value) => value?.text ?? '',
    accepts: (value): value is GivenFilter | undefined => isGiven(value),
  }),
  sample: custom<number>({
    flag: 'sample',
    default: 1,
    typeName: 'percent',
    group: WHAT,
    doc: 'play only a part, such as 10%; the same each time',
    parse: (given) => {
      const share = Number(given.replace(/%$/, '')) / 100
      if (share > 0 && share <= 1) return share
      throw new OptionValueError('must be a percentage such as 10%')
    },
    format: (share) => `${share * 100}%`,
    accepts: (value): value is number => typeof value === 'number',
  }),
  transform: text({
    flag: 'transform',
    default: '',
    group: WHAT,
    doc: 'a module whose default export changes what is published: it gets { topic, bodies, client, clientId } and returns the same, or null to leave it out',
  }),
  deferred: choice({
    flag: 'defer',
    choices: ['keep', 'scale', 'now'],
    default: 'keep',
    group: WHAT,
    doc: 'the delays of DPUB: as recorded, divided by the speed, or none',
  }),
  included: custom<readonly Answer[]>({
    flag: 'include',
    default: ['ok', 'unknown'],
    typeName: 'answer,...',
    group: WHAT,
    doc: 'by what nsqd answered when it was recorded: ok, refused, or unknown where the answer was not seen',
    parse: (given) => {
      const answers = given.split(',').map((word) => ANSWERS.find((answer) => answer === word))
      if (!answers.includes(undefined)) return answers as Answer[]
      throw new OptionValueError(`must be of ${ANSWERS.join(', ')}`)
    },
    format: (answers) => answers.join(','),
    accepts: (value): value is readonly Answer[] => Array.isArray(value),
  }),
  interface: { ...sniffOptions.interface, group: LIVE },
  bpf: { ...sniffOptions.bpf, group: LIVE },
  ports: recordOptions.ports,
})

export type ReplayValues = OptionsOf<typeof replayOptions>

function problemOfTarget(given: string): string | undefined {
  const { address, from = address } = parseTarget(given)
  const wrong = [address, from].find((one) => !isHostPort(one))
  return wrong === undefined ? undefined : `${wrong || given} must be host:port`
}

function problemOfRename(rule: string): string | undefined {
  const [from = '', to = ''] = rule.split('=', 2)
  const isAll = from === '*'
  if (!rule.includes('=') || !(isAll || isValidName(from))) {
    return `${rule} must be like orders=orders_test or *=replay_*`
  }
  const name = isAll ? to.replace('*', 'a') : to
  return isValidName(name) ? undefined : `${to} is no name of a topic`
}
