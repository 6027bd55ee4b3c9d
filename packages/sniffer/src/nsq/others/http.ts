// Publishes over nsqd's HTTP API, which many producers use: `POST /pub?topic=…` and `/mpub`.

import type { Body } from '../body.ts'
import type { CommandName } from '../command-names.ts'
import type { Layer } from '../direction.ts'
import { type Head, HttpReader } from './http-reader.ts'

const LF = 0x0a
const REQUEST = /^(?:GET|HEAD|POST|PUT|DELETE|OPTIONS) \/\S* HTTP\/1\.[01]\r\n/
const RESPONSE = /^HTTP\/1\.[01] (\d{3})/

/** What a connection does with publishes and their answers. */
export interface HttpListener {
  published(
    command: CommandName,
    topic: string,
    delay: number,
    body: Body,
    beganAt: number,
    at: number,
  ): void
  /** @param reason empty where all is well */
  answeredPlainly(reason: string, text: string, at: number): void
  /** Requests or answers are missing. */
  forgetQuestions(): void
}

/** Whether nsqd answers over HTTP. */
export function isResponse(start: Buffer): boolean {
  return RESPONSE.test(start.toString('latin1', 0, 16))
}

/** Whether a client that begins so speaks HTTP. */
export function isRequest(start: Buffer): boolean {
  return REQUEST.test(start.toString('latin1', 0, 1_024))
}

/** What reads both sides of a connection to nsqd's HTTP API. */
export function httpLayers(
  listener: HttpListener,
  maxBytes: number,
): { readonly requests: Layer; readonly answers: Layer } {
  /** Requests that await their response, oldest first. */
  const open: { readonly method: string; readonly isPublish: boolean }[] = []
  const lose = (): void => {
    open.length = 0
    listener.forgetQuestions()
  }
  const requests = new HttpReader({
    type: 'REQUEST',
    first: REQUEST,
    maxBytes,
    hasBody: () => true,
    lose,
    finish: (head, body, at) =>
      void open.push({ method: head.method, isPublish: publish(listener, head, body, at) }),
  })
  const answers = new HttpReader({
    type: 'RESPONSE',
    first: RESPONSE,
    maxBytes,
    hasBody: ({ status }) =>
      status >= 200 && status !== 204 && status !== 304 && open[0]?.method !== 'HEAD',
    lose,
    finish: ({ status }, body, at) => {
      if (status < 200 || open.shift()?.isPublish !== true) return
      const said = Buffer.from(body.source.subarray(body.start, body.end)).toString('utf8')
      if (status < 300) listener.answeredPlainly('', '', at)
      else listener.answeredPlainly(`HTTP_${status}`, said, at)
    },
  })
  return { requests, answers }
}

/** Returns whether the request publishes. */
function publish(
  listener: HttpListener,
  { method, url, beganAt }: Head,
  body: Body,
  at: number,
): boolean {
  const [, name, query = ''] = /^(?:POST|PUT) \/(pub|mpub)\?(\S*)$/.exec(`${method} ${url}`) ?? []
  if (name === undefined) return false
  const parameters = new URLSearchParams(query)
  const topic = parameters.get('topic') ?? ''
  const defer = parameters.get('defer')
  const isText = name === 'mpub' && !/^(?:true|1)$/.test(parameters.get('binary') ?? '')
  const command = name === 'mpub' ? 'MPUB' : defer === null ? 'PUB' : 'DPUB'
  const delay = defer === null ? Number.NaN : Number(defer) * 1_000
  if (isText && body.end - body.start === body.size) {
    const batch = batchOf(Buffer.from(body.source.subarray(body.start, body.end)))
    body.place(batch, 0, batch.length)
  }
  listener.published(command, topic, delay, body, beganAt, at)
  return true
}

/** Lines as an MPUB has them: count(int32) (size(int32) body)*. Empty ones are no messages. */
function batchOf(lines: Buffer): Buffer {
  const parts: Buffer[] = []
  for (let from = 0; from < lines.length;) {
    const lf = lines.indexOf(LF, from)
    const end = lf === -1 ? lines.length : lf
    if (end > from) {
      const size = Buffer.alloc(4)
      size.writeUInt32BE(end - from)
      parts.push(size, lines.subarray(from, end))
    }
    from = end + 1
  }
  const count = Buffer.alloc(4)
  count.writeUInt32BE(parts.length / 2)
  return Buffer.concat([count, ...parts])
}
