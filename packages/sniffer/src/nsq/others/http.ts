// Publishes over nsqd's HTTP API, which many producers use: `POST /pub?topic=…` and `/mpub`.

import type { CaptureAccount } from '../../account.ts'
import type { Body } from '../body.ts'
import type { CommandName } from '../command-names.ts'
import type { Layer } from '../reader.ts'
import { bytesOf, translatePublish } from './http-publish.ts'
import { HttpReader } from './http-reader.ts'

/** The start of a request line is enough, because a segment can end inside a long one. */
const REQUEST = /^[A-Z]{3,7} (?:[/*]|https?:\/\/)/
/** More requests than this without a response mean that the responses are not captured. */
const MAX_OPEN = 10_000
const RESPONSE = /^HTTP\/1\.[01] (\d{3})/

/** Receives HTTP publishes and their responses. */
export interface HttpListener {
  readonly account: CaptureAccount
  onPublish(
    command: CommandName,
    topic: string,
    delay: number,
    body: Body,
    beganAt: number,
    at: number,
  ): void
  /** @param reason empty on success */
  onOtherResponse(reason: string, text: string, at: number): void
  /** Called when requests or responses are missing. */
  clearPending(): void
}

export function isResponse(start: Buffer): boolean {
  return RESPONSE.test(start.toString('latin1', 0, 16))
}

export function isRequest(start: Buffer): boolean {
  return REQUEST.test(start.toString('latin1', 0, 1_024))
}

/** A request and its response. nsqd can refuse a request before it has received the body. */
interface Exchange {
  readonly method: string
  /** Undefined until the request is complete. */
  isPublish?: boolean
  response?: { readonly reason: string; readonly text: string }
}

/** Returns the readers for both sides of a connection to nsqd's HTTP API. */
export function httpLayers(
  listener: HttpListener,
  maxBytes: number,
): { readonly requests: Layer; readonly responses: Layer } {
  /** Requests that await their response, oldest first. */
  const open: Exchange[] = []
  let current: Exchange
  const lose = (): void => {
    open.length = 0
    listener.clearPending()
  }
  const report = ({ isPublish, response }: Exchange, at: number): void => {
    if (isPublish === true && response !== undefined) {
      listener.onOtherResponse(response.reason, response.text, at)
    }
  }
  const requests = new HttpReader({
    type: 'REQUEST',
    first: REQUEST,
    maxBytes,
    lose,
    begin: ({ method }) => {
      if (open.length === MAX_OPEN) lose()
      current = { method }
      open.push(current)
      return true
    },
    finish: (head, body, at) => {
      const publish = translatePublish(head, body)
      current.isPublish = publish !== undefined
      if (publish === undefined) return
      if (publish.hasChannel) listener.account.channelPublishes += 1
      listener.onPublish(publish.command, publish.topic, publish.delay, body, head.beganAt, at)
      report(current, at)
    },
  })
  const responses = new HttpReader({
    type: 'RESPONSE',
    first: RESPONSE,
    maxBytes,
    lose,
    begin: ({ status }) =>
      status >= 200 && status !== 204 && status !== 304 && open[0]?.method !== 'HEAD',
    finish: ({ status }, body, at) => {
      const exchange = status < 200 ? undefined : open.shift()
      if (exchange === undefined) return
      const isOk = status < 300
      const text = isOk ? '' : bytesOf(body).toString()
      exchange.response = { reason: isOk ? '' : `HTTP_${status}`, text }
      report(exchange, at)
    },
  })
  return { requests, responses }
}
