// `tsq recording`: inspects, prints, cuts, merges and converts recordings.

import { defineOptions, duration as durationOption, text as textOption } from '@tsq/daemon'
import {
  argument,
  currentIo,
  defineVerb,
  type Invocation,
  print,
  repeated,
  tableLines,
  UsageError,
} from '@tsq/daemon/command'

import { httpOptions, sniffOptions } from '../command/options.ts'
import { Printer } from '../command/printer.ts'
import { filterFrom } from '../command/request.ts'
import { compileExchangeFilter } from '../filter/exchange-filter.ts'
import { compilePublishFilter } from '../filter/publish-filter.ts'
import { routesWith } from '../http/route.ts'
import { decodingOptions, HTTP, ignoreOtherProtocol } from '../pipeline/options.ts'
import { isInWindow, RecordedClock } from '../replay/clock.ts'
import { replayOptions } from '../replay/options.ts'
import { ExchangeSource } from '../replay/source/exchange-source.ts'
import { AHEAD, type Publishes } from '../replay/source/ordered.ts'
import { Source } from '../replay/source/source.ts'
import { safe, safeJson, safely, withSafeErrors } from '../show/safe-text.ts'
import { counted, duration, size, whole } from '../show/units.ts'
import { BlockWriter } from './format/block-writer.ts'
import type { RecordedConnection } from './format/recorded.ts'
import {
  catExchanges,
  copyExchanges,
  describeExchanges,
  type ExchangeInput,
} from './http/actions.ts'
import { formatOf, onlyForHttp } from './http/exchange-writer.ts'
import { MessageMasking } from './message-masking.ts'
import { messagesIn } from './messages.ts'
import { publishLine } from './publish-line.ts'
import { RecordingFile } from './recording-file.ts'

const options = defineOptions({
  output: textOption({
    flag: 'output',
    default: '',
    doc: 'path of the new recording (required). For HTTP traffic, a name ending in .gor or .har selects that format. With .gz it is compressed',
  }),
  skipMs: durationOption({ flag: 'skip', default: 0, doc: 'time to omit from the beginning' }),
  lengthMs: durationOption({ flag: 'for', default: 0, doc: 'time to keep; 0 for all' }),
  filter: textOption({ flag: 'filter', default: '', doc: replayOptions.filter.doc }),
  json: sniffOptions.json,
  ...decodingOptions,
  ...httpOptions,
  redacted: { ...sniffOptions.redacted, group: HTTP },
})
const args = {
  file: repeated(
    argument(
      'recordings, captures, .gor or .har files, or output of "tsq recording cat"; - for standard input',
    ),
  ),
}
const reading = {
  options,
  args,
  ignored: [
    'output',
    'skipMs',
    'lengthMs',
    'keepsCredentials',
    'redactsSecrets',
    'redactedHeaders',
    'redacted',
  ],
  examples: ['monday.tsqrec'],
} as const
type Input = Invocation<typeof options, typeof args>

export const recordingInfo = defineVerb({
  ...reading,
  run: withSource(
    (...given) => info(...given, false),
    (input) => describeExchanges(input, false),
  ),
})

export const recordingVerify = defineVerb({
  ...reading,
  run: withSource(
    (...given) => info(...given, true),
    (input) => describeExchanges(input, true),
  ),
})

export const recordingCat = defineVerb({
  ...reading,
  ignored: ['output', 'skipMs', 'lengthMs'],
  isStreaming: true,
  notes: [
    'The output, edited or not, is accepted wherever a recording is: `tsq recording cat a.tsqrec | jq -c … | tsq replay --to=127.0.0.1:4150 -`.',
  ],
  run: withSource(cat, catExchanges),
})

export const recordingCut = defineVerb({
  options,
  args,
  ignored: ['json'],
  examples: ['monday.tsqrec --skip=1h --for=10m --output=part.tsqrec'],
  run(input) {
    if (input.options.output === '') throw new UsageError('--output is required')
    return withSource(cut, copyExchanges)(input)
  },
})

export const recordingMerge = {
  ...recordingCut,
  examples: ['a.tsqrec b.tsqrec --output=both.tsqrec'],
}

export const recordingConvert = {
  ...recordingCut,
  examples: ['shop.tsqrec --output=shop.har', 'requests_0.gor --output=shop.tsqrec'],
  notes: [
    "It writes [HTTP traffic](../traffic.md#formats) as a recording, in goreplay's format or as HAR, by the name of the output.",
  ],
}

type Action = (publishes: Publishes, source: Source, input: Input) => Promise<boolean | void>
type HttpAction = (input: ExchangeInput) => Promise<boolean | void>

/** Runs an action on what the filter accepts, and then reports what the input lacks. */
function withSource(action: Action, httpAction: HttpAction): (input: Input) => Promise<boolean> {
  return (input) =>
    withSafeErrors(async () => {
      const { options: values, args: words, ignore } = input
      const paths = words.file
      const warn = safely(input.warn)
      const setup = { command: 'tsq recording cat', values, warn }
      const isHttp = values.protocol === 'http' || (await ExchangeSource.isIn(paths))
      const text = values.filter || undefined
      const counts = { read: 0, accepted: 0 }
      ignoreOtherProtocol(isHttp ? 'http' : 'nsq', ignore)
      if (!isHttp) ignore(['redacted'], 'without --protocol=http')
      await using source = isHttp ? new ExchangeSource(setup) : new Source(setup)
      let result: boolean | void
      if (source instanceof Source) {
        const accepts = filterFrom(text, compilePublishFilter)
        result = await action(chosen(source.read(paths), accepts, counts), source, input)
      } else {
        const filter = filterFrom(text, (given) =>
          compileExchangeFilter(given, routesWith(values.routes)),
        )
        const exchanges = chosen(source.read(paths), filter?.accepts, counts)
        result = await httpAction({ exchanges, source, values, paths, warn })
      }
      const [nothing, one] = isHttp ? ['no requests', 'exchange'] : ['no messages', 'publish']
      if (counts.read === 0) warn(`${nothing}: ${source.whyEmpty()}`)
      else if (counts.accepted === 0) warn(`${nothing}: no ${one} matches --filter`)
      // An action with a result has printed the notes itself.
      return (await source.report({ withNotes: result === undefined })) && result !== false
    })
}

async function* chosen<T>(
  batches: AsyncIterable<readonly T[]>,
  accepts: ((one: T) => boolean) | undefined,
  counts: { read: number; accepted: number },
): AsyncGenerator<readonly T[]> {
  for await (const all of batches) {
    const batch = accepts === undefined ? all : all.filter(accepts)
    counts.read += all.length
    counts.accepted += batch.length
    yield batch
  }
}

/** The input may be a capture, or a recording that was made with `--keep-credentials`. */
async function* masked(publishes: Publishes, { options: values, warn }: Input): Publishes {
  if (!values.redactsSecrets) return yield* publishes
  const masking = new MessageMasking()
  for await (const run of publishes) {
    yield run.map((outcome) => {
      const { publish } = outcome
      const body = masking.publish(publish.command, publish.body)
      return body === publish.body ? outcome : { ...outcome, publish: { ...publish, body } }
    })
  }
  for (const line of masking.report) warn(safe(line))
}

async function cat(publishes: Publishes, _source: Source, input: Input): Promise<void> {
  const printer = new Printer(currentIo().stdout)
  for await (const run of masked(publishes, input)) {
    for (const [index, outcome] of run.entries()) {
      printer.line(publishLine(outcome))
      if (index % 256 === 255) await printer.flush()
    }
    await printer.flush()
  }
}

interface TopicTotals {
  readonly topic: string
  messages: number
  bytes: number
  refused: number
}

async function info(
  publishes: Publishes,
  source: Source,
  input: Input,
  isVerify: boolean,
): Promise<boolean> {
  const { damages, notes } = source
  const topics = new Map<string, TopicTotals>()
  const connections = new Set<number>()
  let first = Number.NaN
  let last = 0
  let count = 0
  for await (const run of publishes) {
    count += run.length
    for (const { publish, code = '' } of run) {
      const { topic, at, body, connection } = publish
      if (Number.isNaN(first)) first = at
      last = at
      connections.add(connection.number)
      const sums = topics.get(topic) ?? { topic, messages: 0, bytes: 0, refused: 0 }
      topics.set(topic, sums)
      sums.messages += messagesIn(publish)?.length ?? 0
      sums.bytes += body.length
      if (code !== '') sums.refused += 1
    }
  }
  const columns = [
    { name: 'topic', of: ({ topic }: TopicTotals) => safe(topic), isText: true },
    { name: 'messages', of: ({ messages }: TopicTotals) => whole(messages) },
    { name: 'size', of: ({ bytes }: TopicTotals) => size(bytes) },
    { name: 'refused', of: ({ refused }: TopicTotals) => whole(refused) },
  ]
  const rows = [...topics.values()].toSorted((one, other) => other.bytes - one.bytes)
  const table = isVerify ? [] : tableLines(columns, rows)
  const all = rows.reduce((sum, { messages }) => sum + messages, 0)
  const start = count === 0 ? null : new Date(first / 1_000).toISOString()
  const span = start === null ? 'nothing' : `${start}, ${duration(last - first)}`
  const text = `${counted(all, 'message')} on ${counted(connections.size, 'connection')}: ${span}`
  const durationMs = (last - first) / 1_000 || 0
  const totals = { messages: all, connections: connections.size, start, durationMs }
  const result = { ...totals, topics: rows, notes, damages }
  if (input.options.json) print(safeJson(JSON.stringify(result, undefined, 2)))
  else print(...table, text, ...notes.map((note) => `note: ${safe(note)}`))
  return !isVerify || !source.isDamaged
}

/** Writes a part of one recording, or several together. */
async function cut(publishes: Publishes, source: Source, input: Input): Promise<void> {
  const { output, skipMs, lengthMs } = input.options
  if (formatOf(output) !== 'tsqrec') input.warn(onlyForHttp(output))
  const file = new RecordingFile({
    path: output,
    source: input.args.file.join(' '),
    maxBytes: 0,
    maxAgeMs: 0,
  })
  let connection!: RecordedConnection
  const blocks = new BlockWriter(file.write, () => connection)
  let firstAt = Number.NaN
  let sequence = 0
  const clock = new RecordedClock(AHEAD)
  try {
    for await (const run of masked(publishes, input)) {
      for (const { publish, code } of run) {
        const { at, topic, delayMs, command, body } = publish
        if (Number.isNaN(firstAt)) firstAt = at
        if (!isInWindow(clock.elapsedUs(at), skipMs, lengthMs)) continue
        connection = publish.connection
        sequence += 1
        const delay = delayMs === undefined ? Number.NaN : delayMs * 1_000
        if (publish.channel !== undefined) blocks.channel(publish.channel)
        blocks.publish(sequence, at, connection.number, topic, delay, command, body)
        if (code !== undefined) blocks.outcome(sequence, at, code)
      }
    }
    // A copy of an incomplete recording is incomplete too.
    for (const note of source.losses) blocks.note(firstAt || 0, note)
    blocks.finish()
  } catch (error) {
    file.removeIfEmpty()
    throw error
  } finally {
    file.close()
  }
  input.warn(
    safe(`wrote ${whole(sequence)} ${sequence === 1 ? 'publish' : 'publishes'} to ${output}`),
  )
  if (sequence === 0 && !Number.isNaN(firstAt))
    input.warn('no messages: none is within --skip and --for')
}
