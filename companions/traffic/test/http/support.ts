// HTTP conversations, with what a decoder must find in them.

import { writeFileSync } from 'node:fs'

import { withDefaults } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'
import * as fc from '@tsq/testing/fast-check'

import type { CaptureAccount } from '../../src/account.ts'
import { type Exchange, hasBody, type Header, type HttpMessage } from '../../src/http/exchange.ts'
import { decodingOptions, portsOf } from '../../src/pipeline/options.ts'
import { ExchangeSource } from '../../src/replay/source/exchange-source.ts'
import { Sniffer } from '../../src/sniffer.ts'
import { Conversation, type Segment, type Start } from '../support/conversation.ts'
import { pcap } from '../support/files.ts'
import { onEthernet, V4 } from '../support/packets.ts'

export const WEB = { ...V4, nsqdPort: 8080 }

export function get(target: string, headers = ''): string {
  return `GET ${target} HTTP/1.1\r\nHost: shop\r\n${headers}\r\n`
}

export function post(target: string, body: string, headers = ''): string {
  return `POST ${target} HTTP/1.1\r\nHost: shop\r\n${headers}Content-Length: ${body.length}\r\n\r\n${body}`
}

export function reply(body: string, status = 200, headers = ''): string {
  return `HTTP/1.1 ${status} X\r\n${headers}Content-Length: ${body.length}\r\n\r\n${body}`
}

/** An open connection on which the client and the server take turns. An empty turn is left out. */
export function conversationOf(turns: readonly string[], start?: Start): Conversation {
  const conversation = new Conversation(start).open()
  for (const [i, turn] of turns.entries()) {
    for (let at = 0; at < turn.length; at += 60_000) {
      conversation.say(i % 2 === 0 ? 'client' : 'nsqd', turn.slice(at, at + 60_000))
    }
  }
  return conversation
}

export function captureOf(...connections: readonly (readonly Segment[])[]): Buffer {
  const packets = connections.flatMap((segments, i) =>
    onEthernet(segments, { ...WEB, clientPort: 40_001 + i }),
  )
  return pcap(packets.toSorted((one, other) => one.at - other.at))
}

export interface Sniffed {
  readonly exchanges: readonly Exchange[]
  /** Each exchange as `GET /path body > 200 body`, with any flaws in brackets. */
  readonly lines: readonly string[]
  readonly account: CaptureAccount
  /** The reasons under which bytes are counted. */
  readonly reasons: readonly string[]
}

export function sniffed(
  segments: readonly Segment[],
  { keptBytes = 1 << 20, keyLog = '' } = {},
): Sniffed {
  const exchanges: Exchange[] = []
  const ports = portsOf({ protocol: 'http', ports: [] })
  const listener = { onExchange: (exchange: Exchange) => void exchanges.push(exchange) }
  const sniffer = new Sniffer({ ports, keptBytes, decapsulate: false }, listener)
  sniffer.keyLog.add(keyLog)
  sniffer.newReader().write(pcap(onEthernet(segments, WEB)))
  sniffer.end()
  const { account } = sniffer
  const reasons = Object.entries(account.undecodedBytes).flatMap(([why, n]) => (n > 0 ? [why] : []))
  return { exchanges, lines: exchanges.map(lineOf), account, reasons }
}

const bodyAndFlaw = ({ body, flaw }: HttpMessage) => [body.toString('latin1'), flaw && `[${flaw}]`]

export function lineOf({ request, response }: Exchange): string {
  const result = response === undefined ? ['-'] : [response.status, ...bodyAndFlaw(response)]
  return [request.method, request.target, ...bodyAndFlaw(request), '>', ...result]
    .filter(Boolean)
    .join(' ')
}

/** Reads files as `tsq recording` does. @param files the contents of each */
export async function readExchanges(...files: readonly (Uint8Array | string)[]) {
  using folder = new TempFolder('exchanges')
  const paths = files.map((_, index) => folder.at(`file${index}`))
  for (const [index, path] of paths.entries()) writeFileSync(path, files[index]!)
  const lines: string[] = []
  const values = withDefaults(decodingOptions, { isStrict: true })
  await using source = new ExchangeSource({
    command: 'tsq',
    values,
    warn: (line) => void lines.push(line),
  })
  const exchanges: Exchange[] = []
  for await (const batch of source.read(paths)) exchanges.push(...batch)
  const isComplete = await source.report()
  return { exchanges, isComplete, report: lines.join('\n').replaceAll(`${folder.path}/`, '') }
}

interface Sent {
  readonly wire: string
  readonly headers: readonly Header[]
  readonly body: string
  readonly trailers: readonly Header[]
}

export interface Planned {
  readonly method: string
  readonly status: number
  readonly request: Sent
  readonly response: Sent
}

const bytes = fc.uint8Array({ maxLength: 30 }).map((list) => Buffer.from(list).toString('latin1'))
const header = fc.tuple(
  fc.constantFrom('X-One', 'x-two', 'Accept'),
  bytes.map((text) => text.replace(/[\r\n]/g, '').replace(/^[ \t]+|[ \t]+$/g, '')),
)
const plainChunk = bytes.filter((text) => text !== '')
/** Text that a careless parser would take for framing. */
const trickyChunk = fc.constantFrom(
  '\r\n',
  '0\r\n\r\n',
  get('/inner'),
  reply('inner'),
  Buffer.from('\n🐵🙈🙉\n').toString('latin1'),
)

function content(chunk: fc.Arbitrary<string>) {
  return fc.record({
    headers: fc.array(header, { maxLength: 3 }),
    chunks: fc.array(chunk, { maxLength: 3 }),
    trailers: fc.option(fc.array(header, { maxLength: 2 })),
  })
}

const headerLines = (list: readonly Header[]) =>
  `${list.map((one) => `${one.join(': ')}\r\n`).join('')}\r\n`

function sent(
  startLine: string,
  given: { headers: Header[]; chunks: string[]; trailers: Header[] | null },
  isBodySent = true,
): Sent {
  const { chunks, trailers } = given
  const body = chunks.join('')
  const framing: Header =
    trailers === null ? ['Content-Length', String(body.length)] : ['Transfer-Encoding', 'chunked']
  const headers = [...given.headers, framing]
  const head = `${startLine}\r\n${headerLines(headers)}`
  if (!isBodySent) return { wire: head, headers, body: '', trailers: [] }
  if (trailers === null) return { wire: head + body, headers, body, trailers: [] }
  const framed = chunks.map(
    (one, i) => `${one.length.toString(16)}${i === 1 ? ';x=y' : ''}\r\n${one}\r\n`,
  )
  return { wire: `${head}${framed.join('')}0\r\n${headerLines(trailers)}`, headers, body, trailers }
}

/** Exchanges whose target and reason phrase are their index. */
export function plans({ isTricky = true } = {}): fc.Arbitrary<Planned[]> {
  const chunk = isTricky ? fc.oneof(plainChunk, trickyChunk) : plainChunk
  const one = fc.record({
    method: fc.constantFrom('GET', 'POST', 'HEAD', 'PROPFIND'),
    status: fc.constantFrom(200, 204, 304, 404, 500),
    interim: fc.constantFrom(
      '',
      'HTTP/1.1 100 Continue\r\n\r\n',
      'HTTP/1.1 103 Hints\r\nLink: a\r\n\r\n',
    ),
    request: content(chunk),
    response: content(chunk),
  })
  return fc.array(one, { minLength: 1, maxLength: 8 }).map((list) =>
    list.map(({ method, status, interim, ...parts }, i) => {
      const response = sent(`HTTP/1.1 ${status} ${i}`, parts.response, hasBody(method, status))
      const request = sent(`${method} /${i} HTTP/1.1`, parts.request)
      return { method, status, request, response: { ...response, wire: interim + response.wire } }
    }),
  )
}

/** @param depth how many requests are sent before their responses @param sizes of the segments, repeated */
export function segmentsOf(
  planned: readonly Planned[],
  depth: number,
  sizes: readonly number[],
): Segment[] {
  const conversation = new Conversation().open()
  let count = 0
  for (let first = 0; first < planned.length; first += depth) {
    for (const [by, side] of [
      ['client', 'request'],
      ['nsqd', 'response'],
    ] as const) {
      const wire = planned
        .slice(first, first + depth)
        .map((one) => one[side].wire)
        .join('')
      for (let at = 0; at < wire.length;) {
        conversation.say(by, wire.slice(at, (at += sizes[count++ % sizes.length]!)))
      }
    }
  }
  return conversation.close().segments
}

/** What {@link plans} and a decoded message have in common. */
export function contentOf({ headers, body, trailers }: Sent | HttpMessage): object {
  return {
    headers: headers.map((one) => [...one]),
    body: body.toString('latin1'),
    trailers: trailers.map((one) => [...one]),
  }
}
