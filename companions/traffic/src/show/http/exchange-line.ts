// Formats an exchange as one line, for people or as JSON.

import type { Colour, Painter } from '@tsq/daemon/command'

import { decodedBody } from '../../http/content.ts'
import {
  type Exchange,
  type Flaw,
  type Header,
  hostOf,
  type HttpMessage,
  latencyOf,
  pathAndQueryOf,
  pathOf,
  queryOf,
  readable,
} from '../../http/exchange.ts'
import { timeOfDay } from '../event-line.ts'
import { safe, safeJson } from '../safe-text.ts'
import { textIn } from '../shown-body.ts'
import { duration, nanoseconds, size } from '../units.ts'

const MAX_URL_CHARS = 300
/** Truncation is shown by an ellipsis. */
const FLAW_LABELS: Readonly<Partial<Record<Flaw, string>>> = {
  missing: 'has bytes missing',
  aborted: 'aborted',
  partial: 'unfinished when the capture ended',
}

/** @param maxBytes how much of each body is shown */
export function exchangeText(exchange: Exchange, paint: Painter, maxBytes: number): string {
  const { connection, request, response } = exchange
  const path = pathAndQueryOf(request)
  const url = readable(path.startsWith('/') ? hostOf(request) + path : path)
  const flaw = (side: string, message: HttpMessage | undefined): string => {
    const label = message?.flaw && FLAW_LABELS[message.flaw]
    return label === undefined ? '' : paint(`${side} ${label}`, 'red')
  }
  const body = (arrow: string, message: HttpMessage | undefined): string => {
    const shown = shownBody(message, maxBytes)
    if (shown === undefined) return ''
    const text = shown.isHex ? `0x${shown.text}` : safe(shown.text)
    return paint(`${arrow} ${text}${shown.isCut ? '…' : ''}`, 'dim')
  }
  const outcome =
    response === undefined
      ? [paint('no response', 'yellow')]
      : [
          paint(String(response.status), colourOf(response.status)),
          duration(latencyOf(exchange)),
          size(response.bodyBytes),
        ]
  return [
    paint(timeOfDay(request.beganAt), 'dim'),
    `#${connection.number} ${connection.client}`,
    safe(
      `${request.method} ${url.slice(0, MAX_URL_CHARS)}${url.length > MAX_URL_CHARS ? '…' : ''}`,
    ),
    ...outcome,
    flaw('request', request),
    flaw('response', response),
    body('>', request),
    body('<', response),
  ]
    .filter(Boolean)
    .join('  ')
}

const pairs = (headers: readonly Header[]): unknown => headers.map((one) => one.map(readable))

/** The field names are a public interface. Times are in nanoseconds. */
export function exchangeJson(exchange: Exchange, route: string, maxBytes: number): string {
  const { connection, request, response } = exchange
  const fieldsOf = (side: string, message: HttpMessage | undefined): object | undefined => {
    const shown = shownBody(message, maxBytes)
    return (
      message && {
        [`${side}_headers`]: pairs(message.headers),
        [`${side}_trailers`]: message.trailers.length === 0 ? undefined : pairs(message.trailers),
        [`${side}_bytes`]: message.bodyBytes,
        [`${side}_incomplete`]: message.flaw === 'truncated' ? undefined : message.flaw,
        [`${side}_body${shown?.isHex === true ? '_hex' : ''}`]: shown?.text,
        [`${side}_body_cut`]: shown?.isCut || undefined,
      }
    )
  }
  const json = JSON.stringify({
    // A JSON number would lose digits.
    t: `${request.beganAt}000`,
    ev: 'exchange',
    conn: connection.number,
    client: connection.client,
    server: connection.server,
    tls: connection.isTls || undefined,
    method: request.method,
    host: readable(hostOf(request)),
    path: readable(pathOf(request)),
    query: readable(queryOf(request)) || undefined,
    route,
    status: response?.status,
    latency_ns: nanoseconds(latencyOf(exchange)),
    ...fieldsOf('request', request),
    ...fieldsOf('response', response),
  })
  return safeJson(json)
}

function colourOf(status: number): Colour {
  if (status >= 500) return 'red'
  return status >= 400 ? 'yellow' : 'green'
}

function shownBody(
  message: HttpMessage | undefined,
  maxBytes: number,
): { readonly text: string; readonly isHex: boolean; readonly isCut: boolean } | undefined {
  if (message === undefined || maxBytes === 0 || message.body.length === 0) return undefined
  const body = decodedBody(message) ?? message.body
  const isCut = body.length > maxBytes || message.flaw !== undefined
  const start = body.subarray(0, maxBytes)
  const text = textIn(start, isCut)
  return { text: text ?? start.toString('hex'), isHex: text === undefined, isCut }
}
