// Publishes over nsqd's HTTP API, which many producers use: `POST /pub?topic=…` and `/mpub`.

import type { CaptureAccount } from '../../account.ts'
import { hasBody } from '../../http/exchange.ts'
import { REQUESTS, RESPONSES } from '../../http/grammar.ts'
import { MessageReader } from '../../http/message-reader.ts'
import { Body } from '../body.ts'
import type { CommandName } from '../command-names.ts'
import type { Layer } from '../reader.ts'
import { translatePublish } from './http-publish.ts'

/** The start of a request line is enough, because a segment can end inside a long one. */
const REQUEST = /^[A-Z]{3,7} (?:[/*]|https?:\/\/)/
/** More requests than this without a response mean that the responses are not captured. */
const MAX_OPEN = 10_000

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
    channel: string,
  ): void
  /** @param reason empty on success */
  onOtherResponse(reason: string, text: string, at: number): void
  /** Called when requests or responses are missing. */
  clearPending(): void
}

export const isResponse = RESPONSES.begins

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
  const body = new Body()
  const requests = new MessageReader(
    REQUESTS,
    {
      onHead: ({ method }) => {
        if (open.length === MAX_OPEN) lose()
        current = { method }
        open.push(current)
        return true
      },
      onMessage: (request, wireBytes) => {
        if (wireBytes === 0) return
        body.set(request.body, 0, request.body.length)
        body.size = request.bodyBytes
        body.isWhole = request.flaw === undefined
        const publish = translatePublish(request, body)
        current.isPublish = publish !== undefined
        if (publish === undefined) {
          listener.account.otherRequests += 1
          return
        }
        const { beganAt, endedAt } = request
        const { command, topic, delay, channel } = publish
        listener.onPublish(command, topic, delay, body, beganAt, endedAt, channel)
        report(current, endedAt)
      },
      onLoss: lose,
    },
    maxBytes,
  )
  const responses = new MessageReader(
    // The outcome must not wait for the end of the connection.
    { ...RESPONSES, defaultFraming: 0 },
    {
      onHead: ({ status }) => status >= 200 && hasBody(open[0]?.method ?? '', status),
      onMessage: (response, wireBytes) => {
        const { status, endedAt } = response
        const exchange = status < 200 || wireBytes === 0 ? undefined : open.shift()
        if (exchange === undefined) return
        const isOk = status < 300
        const text = isOk ? '' : response.body.toString()
        exchange.response = { reason: isOk ? '' : `HTTP_${status}`, text }
        report(exchange, endedAt)
      },
      onLoss: lose,
    },
    maxBytes,
  )
  return { requests, responses }
}
