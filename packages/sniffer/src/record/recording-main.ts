// `tsq recording`: says what is in recordings, and makes new ones of them.

import { defineOptions, duration as durationOption, text as textOption } from '@tsq/daemon'
import {
  argument,
  defineVerb,
  type Invocation,
  print,
  printJson,
  repeated,
  UsageError,
  tableLines,
} from '@tsq/daemon/command'

import { sniffOptions } from '../command/options.ts'
import { Printer } from '../command/printer.ts'
import { messagesIn } from './messages.ts'
import { openSource } from '../replay/source/open-source.ts'
import type { PublishFilter } from '../filter/publish-filter.ts'
import { inOrder, type Publishes, together } from '../replay/source/ordered.ts'
import { counted, duration, size, whole } from '../show/units.ts'
import { BlockWriter } from './format/block-writer.ts'
import { publishPorts, recordOptions } from './options.ts'
import { publishLine } from './publish-line.ts'
import type { Damage, Recorded, RecordedConnection, RecordedPublish } from './format/recorded.ts'
import { RecordingFile } from './recording-file.ts'
import { replayOptions } from '../replay/options.ts'

const PROGRAM = 'tsq recording'
const SHOWN_NOTES = 20

const options = defineOptions({
  output: textOption({ flag: 'output', default: '', doc: 'path of the new recording (required)' }),
  skipMs: durationOption({ flag: 'skip', default: 0, doc: 'time to omit from the beginning' }),
  lengthMs: durationOption({ flag: 'for', default: 0, doc: 'time to keep; 0 for all' }),
  filter: { ...replayOptions.filter, group: 'General' },
  ports: recordOptions.ports,
  json: sniffOptions.json,
})
const args = {
  file: repeated(
    argument('recordings, captures or output of "tsq recording cat"; - for standard input'),
  ),
}
const reading = {
  options,
  args,
  ignored: ['output', 'skipMs', 'lengthMs'],
  examples: ['monday.tsqrec'],
} as const
type Input = Invocation<typeof options, typeof args>

export const recordingInfo = defineVerb({ ...reading, run: (input) => info(input, false) })

export const recordingVerify = defineVerb({ ...reading, run: (input) => info(input, true) })

export const recordingCat = defineVerb({
  ...reading,
  isStreaming: true,
  notes: [
    'The output, edited or not, is accepted wherever a recording is: `tsq recording cat a.tsqrec | jq -c … | tsq replay --to=127.0.0.1:4150 -`.',
  ],
  run: (input) => cat(open(input).publishes),
})

export const recordingCut = defineVerb({
  options,
  args,
  ignored: ['json'],
  examples: ['monday.tsqrec --skip=1h --for=10m --output=part.tsqrec'],
  run: (input) => cut(open(input).publishes, input.args.file, input.options),
})

export const recordingMerge = {
  ...recordingCut,
  examples: ['a.tsqrec b.tsqrec --output=both.tsqrec'],
}

/** The lists fill up while the publishes are read. */
function open(input: Input): { publishes: Publishes; damages: Damage[]; notes: string[] } {
  const damages: Damage[] = []
  const notes: string[] = []
  const onOther = (record: Exclude<Recorded, RecordedPublish>): void => {
    if (record.kind === 'note' && notes.length < SHOWN_NOTES) notes.push(record.text)
    if (record.kind !== 'damage') return
    damages.push(record)
    const what = record.isTail ? 'the end is cut off' : 'damaged'
    input.warn(`from byte ${record.offset}, ${record.bytes} bytes: ${what}`)
  }
  const sources = input.args.file.map((path, source) =>
    inOrder(openSource(path, publishPorts(input.options)), { source, onOther }),
  )
  return { publishes: chosen(together(sources), input.options.filter?.accepts), damages, notes }
}

async function* chosen(publishes: Publishes, accepts: PublishFilter | undefined): Publishes {
  if (accepts === undefined) yield* publishes
  else for await (const run of publishes) yield run.filter(accepts)
}

async function cat(publishes: Publishes): Promise<void> {
  const printer = new Printer(process.stdout)
  for await (const run of publishes) {
    for (const [index, answered] of run.entries()) {
      printer.line(publishLine(answered))
      if (index % 256 === 255) await printer.flush()
    }
    await printer.flush()
  }
}

interface Sums {
  readonly topic: string
  messages: number
  bytes: number
  refused: number
}

async function info(input: Input, isVerify: boolean): Promise<boolean> {
  const { publishes, damages, notes } = open(input)
  const topics = new Map<string, Sums>()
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
    { name: 'topic', of: ({ topic }: Sums) => topic, isText: true },
    { name: 'messages', of: ({ messages }: Sums) => whole(messages) },
    { name: 'size', of: ({ bytes }: Sums) => size(bytes) },
    { name: 'refused', of: ({ refused }: Sums) => whole(refused) },
  ]
  const rows = [...topics.values()].toSorted((one, other) => other.bytes - one.bytes)
  const table = isVerify ? [] : tableLines(columns, rows)
  const all = rows.reduce((sum, { messages }) => sum + messages, 0)
  const start = count === 0 ? null : new Date(first / 1_000).toISOString()
  const span = start === null ? 'nothing' : `${start}, ${duration(last - first)}`
  const text = `${counted(all, 'message')} on ${counted(connections.size, 'connection')}: ${span}`
  const durationMs = (last - first) / 1_000 || 0
  const totals = { messages: all, connections: connections.size, start, durationMs }
  if (input.options.json) printJson({ ...totals, topics: rows, notes, damages })
  else print(...table, text, ...notes.map((note) => `note: ${note}`))
  return !isVerify || damages.length === 0
}

interface CutValues {
  readonly output: string
  readonly skipMs: number
  readonly lengthMs: number
}

/** Writes a part of one recording, or several together. */
async function cut(
  publishes: Publishes,
  words: readonly string[],
  { output, skipMs, lengthMs }: CutValues,
): Promise<void> {
  if (output === '') throw new UsageError('--output is required')
  const file = new RecordingFile({
    path: output,
    source: words.join(' '),
    maxBytes: 0,
    maxAgeMs: 0,
  })
  let connection!: RecordedConnection
  const blocks = new BlockWriter(
    file.write,
    () => `${connection.client}\n${connection.nsqd}\n${connection.clientId}`,
  )
  let firstAt = Number.NaN
  let sequence = 0
  try {
    for await (const run of publishes) {
      for (const { publish, code } of run) {
        const { at, topic, delayMs, command, body } = publish
        if (Number.isNaN(firstAt)) firstAt = at
        const playedMs = (at - firstAt) / 1_000 - skipMs
        if (playedMs < 0 || (lengthMs > 0 && playedMs >= lengthMs)) continue
        connection = publish.connection
        sequence += 1
        const delay = delayMs === undefined ? Number.NaN : delayMs * 1_000
        blocks.publish(sequence, at, connection.number, topic, delay, command, body)
        if (code !== undefined) blocks.outcome(sequence, at, code)
      }
    }
    blocks.finish()
  } finally {
    file.close()
  }
  process.stderr.write(`${PROGRAM}: ${whole(sequence)} of the publishes are in ${output}\n`)
}
