// The HTTP exchanges in recordings, goreplay's files, HAR, lines of JSON, captures or live traffic.

import { Readable } from 'node:stream'

import { Input } from '../../capture/input.ts'
import type { Exchange, HttpConnection } from '../../http/exchange.ts'
import type { LiveRequest } from '../../pipeline/pipeline.ts'
import type { RecordingHeader } from '../../record/format/format.ts'
import { isRecording, readRecording } from '../../record/format/read-recording.ts'
import type { RecordedConnection, RecordedExchange } from '../../record/format/recorded.ts'
import {
  exchangeFromHeads,
  exchangeFromLine,
  unknownFields,
} from '../../record/http/exchange-json.ts'
import { isGor } from '../../record/http/gor.ts'
import { readGor } from '../../record/http/read-gor.ts'
import { isHar, readHar } from '../../record/http/read-har.ts'
import { isJsonLines, readJsonLines } from '../../record/read-lines.ts'
import { externalAddresses } from '../../record/this-machine.ts'
import { ExchangeCapture } from './exchange-capture.ts'
import { type Exchanges, inRequestOrder, LateStreams, mergeExchanges } from './exchange-order.ts'
import {
  InputSource,
  LIVE_AHEAD_BYTES,
  QUIET_MS,
  type SourceOptions,
  type StoredFile,
} from './input-source.ts'

/** Enough for the protocol in the header of a recording, or for the first fields of a line. */
const PEEKED_BYTES = 16_384

export class ExchangeSource extends InputSource<ExchangeCapture> {
  /** For each file, and then for the captures. */
  readonly #late: LateStreams[] = []

  constructor(options: SourceOptions) {
    super({ ...options, values: { ...options.values, protocol: 'http' } })
  }

  /** Whether any of the regular files is stored HTTP traffic, which needs no `--protocol=http`. */
  static async isIn(paths: readonly string[]): Promise<boolean> {
    for (const input of await Input.openAll(paths)) {
      if (!input.canReopen) continue
      const start = await input.start(PEEKED_BYTES).catch(() => Buffer.alloc(0))
      if (isGor(start) || isHar(start) || (await isHttpRecording(start)) || isHttpLine(start))
        return true
    }
    return false
  }

  /** Reads files from their start, in the order in which the requests began. */
  async *read(paths: readonly string[]): Exchanges {
    const { files, captures } = await this.open(paths)
    const lateIn = (source: number): LateStreams => (this.#late[source] ??= new LateStreams())
    const sources = files.map((file, i) =>
      inRequestOrder(this.#exchangesIn(file), quietMsOf([file.input]), lateIn(i)),
    )
    if (captures.length > 0) {
      const captured = this.addCapture(new ExchangeCapture(this.options))
      const exchanges = captured.exchanges((pipeline) => pipeline.readFiles(captures))
      sources.push(inRequestOrder(exchanges, quietMsOf(captures), lateIn(files.length)))
    }
    yield* mergeExchanges(sources)
  }

  /** Captures until `stop`, and yields each exchange as soon as it has ended. */
  capture(request: LiveRequest): Exchanges {
    const captured = this.addCapture(
      new ExchangeCapture(this.options, externalAddresses(), LIVE_AHEAD_BYTES),
    )
    return captured.exchanges((pipeline) => pipeline.readLive(request))
  }

  /** Why it has no exchanges. */
  whyEmpty(): string {
    const empty = 'the recording is empty; check the --port and filter that it was made with'
    return this.captures[0]?.pipeline.whyNoMessages() ?? empty
  }

  #exchangesIn({ input, start }: StoredFile): Exchanges {
    return this.readFile(input, (pieces, warn) => {
      if (isRecording(start)) return this.#readRecording(input, pieces)
      if (isHar(start)) return readHar(pieces, warn)
      if (isJsonLines(start)) return readJsonLines(pieces, exchangeFromLine, ignoredIn, warn)
      return readGor(pieces, (text) => this.addLoss(`${input.path}: ${text}`))
    })
  }

  async *#readRecording(input: Input, pieces: AsyncIterable<Buffer>): Exchanges {
    for await (const { others } of readRecording(pieces, refuseNsq)) {
      const connections = new Map<RecordedConnection, HttpConnection>()
      const exchanges: Exchange[] = []
      for (const record of others) {
        if (record.kind === 'exchange') exchanges.push(decodeExchange(record, connections))
        else this.note(input, record)
      }
      yield exchanges
    }
  }
}

/** @param known lets the exchanges of one connection share its object */
export function decodeExchange(
  record: RecordedExchange,
  known = new Map<RecordedConnection, HttpConnection>(),
): Exchange {
  let connection = known.get(record.connection)
  if (connection === undefined) {
    const { number, client, nsqd, server } = record.connection
    const { aliases = [], hosts = [], isTls = false } = server ?? {}
    connection = { number, client, server: nsqd, aliases, hosts, isTls }
    known.set(record.connection, connection)
  }
  const fields = JSON.parse(record.json.toString()) as Record<string, unknown>
  return exchangeFromHeads(fields, connection, record.requestBody, record.responseBody)
}

function refuseNsq({ protocol }: RecordingHeader): void {
  if (protocol !== 'http') throw new Error('holds NSQ traffic, which cannot be read as HTTP')
}

export function ignoredIn(fields: Readonly<Record<string, unknown>>): string[] {
  return unknownFields(fields).map(
    (name) => `unknown field ${JSON.stringify(name.slice(0, 64))} is ignored`,
  )
}

function quietMsOf(inputs: readonly Input[]): number | undefined {
  return inputs.some(({ isStream }) => isStream) ? QUIET_MS : undefined
}

async function isHttpRecording(start: Buffer): Promise<boolean> {
  if (!isRecording(start)) return false
  let isHttp = false
  const blocks = readRecording(
    Readable.from([start]),
    ({ protocol }) => (isHttp = protocol === 'http'),
  )
  // A damaged header is reported when the file is read.
  await blocks.next().catch(() => {})
  return isHttp
}

/** The lines of publishes may have any further fields, but always a topic. */
function isHttpLine(start: Buffer): boolean {
  const [line = ''] = start.toString().trimStart().split('\n', 1)
  return (
    isJsonLines(start) && /(?<!\\)"request"\s*:\s*\{/.test(line) && !/(?<!\\)"topic"\s*:/.test(line)
  )
}
