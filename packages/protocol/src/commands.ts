// Encodes what a client sends. command => NAME[SP param]*LF[ int32 body-size, body ]

import { withHeaders } from './headers.ts'
import type { ChannelName, TopicName } from './names.ts'

function line(text: string): Buffer {
  return Buffer.from(text + '\n', 'latin1')
}

function withBody(text: string, body: Uint8Array): Buffer {
  const lineBytes = text.length + 1
  const command = Buffer.allocUnsafe(lineBytes + 4 + body.length)
  command.write(text + '\n', 0, 'latin1')
  command.writeInt32BE(body.length, lineBytes)
  command.set(body, lineBytes + 4)
  return command
}

/** IDENTIFY LF size(int32) json */
export function encodeIdentify(settings: object): Buffer {
  return withBody('IDENTIFY', Buffer.from(JSON.stringify(settings)))
}

/** AUTH LF size(int32) secret */
export function encodeAuth(secret: string): Buffer {
  return withBody('AUTH', Buffer.from(secret))
}

/**
 * SUB topic channel [from=position] LF
 *
 * @param from start position of the channel, if nsqd does not have it yet; without spaces.
 */
export function encodeSub(
  topic: TopicName,
  channel: ChannelName,
  from?: string,
  mode?: 'report' | 'gapless',
): Buffer {
  const start = from === undefined ? '' : ` from=${from}`
  return line(`SUB ${topic} ${channel}${start}${mode === undefined ? '' : ` ${mode}`}`)
}

/** PUB topic LF size(int32) body */
export function encodePub(topic: TopicName, body: Uint8Array): Buffer {
  return withBody(`PUB ${topic}`, body)
}

/** DPUB topic delay(ms) LF size(int32) body */
export function encodeDpub(topic: TopicName, delayMs: number, body: Uint8Array): Buffer {
  return withBody(`DPUB ${topic} ${delayMs}`, body)
}

/** PUB_EXT topic LF size(int32) length(uint16) headers body */
export function encodePubExt(topic: TopicName, headers: object, body: Uint8Array): Buffer {
  return withBody(`PUB_EXT ${topic}`, withHeaders(Buffer.from(JSON.stringify(headers)), body))
}

/** MPUB topic LF size(int32) count(int32) (size(int32) body)* */
export function encodeMpub(topic: TopicName, bodies: readonly Uint8Array[]): Buffer {
  return withBodies(`MPUB ${topic}`, bodies)
}

/**
 * MPUB_EXT topic LF size(int32) count(int32) (size(int32) length(uint16) headers body)*
 *
 * @param messages made by {@link withHeaders}.
 */
export function encodeMpubExt(topic: TopicName, messages: readonly Uint8Array[]): Buffer {
  return withBodies(`MPUB_EXT ${topic}`, messages)
}

function withBodies(words: string, bodies: readonly Uint8Array[]): Buffer {
  const text = words + '\n'
  let bodyBytes = 4
  for (const body of bodies) bodyBytes += 4 + body.length
  const command = Buffer.allocUnsafe(text.length + 4 + bodyBytes)
  let at = command.write(text, 0, 'latin1')
  at = command.writeInt32BE(bodyBytes, at)
  at = command.writeInt32BE(bodies.length, at)
  for (const body of bodies) {
    at = command.writeInt32BE(body.length, at)
    command.set(body, at)
    at += body.length
  }
  return command
}

/** RDY count LF */
export function encodeRdy(count: number): Buffer {
  return line(`RDY ${count}`)
}

/**
 * May follow the delay of a REQ.
 *
 * - `uncounted`: the delivery is not one of the message's attempts.
 * - `unread`: no handler saw the message, so it is not counted and is redelivered without delay.
 * - `default`: the delay is only the client's default, so the channel's `retry` setting overrides it.
 * - `dead`: the message is dead-lettered now.
 * - `interrupted`: the worker has given up the run, and its handler has not failed.
 * - `unhandled`: the worker has no handler for the message.
 */
export type RequeueFlag =
  | typeof UNCOUNTED
  | 'unread'
  | 'default'
  | 'dead'
  | 'interrupted'
  | 'unhandled'
export const UNCOUNTED = 'uncounted'

/** Begins the last parameter of a REQ that describes its failure. The rest is UTF-8 text in base64url. */
export const REQ_ERROR_PREFIX = 'error='
/** The longest such text, before it is encoded. */
const MAX_REQ_ERROR_BYTES = 1_024
/** Begins the parameter before that one, which has the error's stack trace in the same encoding. */
export const REQ_STACK_PREFIX = 'stack='
export const MAX_REQ_STACK_BYTES = 4_096
const ELLIPSIS = '…'

/** Shortens text to `maxBytes` by leaving out its middle, since the cause of an error often comes last. */
export function truncateReqError(text: string, maxBytes = MAX_REQ_ERROR_BYTES): string {
  if (Buffer.byteLength(text) <= maxBytes) return text
  const room = maxBytes - Buffer.byteLength(ELLIPSIS)
  const head = Buffer.allocUnsafe(Math.ceil(room / 2))
  const tail = Buffer.from(text.slice(-room))
  let from = tail.length - Math.floor(room / 2)
  // Skip the continuation bytes of a character that is cut.
  while (tail[from]! >> 6 === 0b10) from += 1
  return head.toString('utf8', 0, head.write(text)) + ELLIPSIS + tail.toString('utf8', from)
}

/** FIN id LF */
export function encodeFin(id: string): Buffer {
  return line(`FIN ${id}`)
}

/**
 * REQ id delay(ms) [uncounted] [flag] [[stack=text] error=text] LF
 *
 * @param counts whether this delivery is one of the message's attempts. NSQ's nsqd always counts it.
 * @param flag only for an nsqd that granted `requeue_flags` in IDENTIFY; `dead` needs `dead_letters`.
 * @param error only for an nsqd that granted `dead_letters`. Long text is truncated.
 * @param stack sent only with an `error`.
 */
export function encodeReq(
  id: string,
  delayMs: number,
  counts = true,
  flag?: Exclude<RequeueFlag, typeof UNCOUNTED>,
  error = '',
  stack = '',
): Buffer {
  let command = counts ? `REQ ${id} ${delayMs}` : `REQ ${id} ${delayMs} ${UNCOUNTED}`
  if (flag !== undefined) command += ` ${flag}`
  if (error === '') return line(command)
  if (stack !== '') {
    const kept = Buffer.from(truncateReqError(stack, MAX_REQ_STACK_BYTES))
    command += ` ${REQ_STACK_PREFIX}${kept.toString('base64url')}`
  }
  const encoded = Buffer.from(truncateReqError(error)).toString('base64url')
  return line(`${command} ${REQ_ERROR_PREFIX}${encoded}`)
}

/** TOUCH id LF */
export function encodeTouch(id: string): Buffer {
  return line(`TOUCH ${id}`)
}

export function encodeCls(): Buffer {
  return line('CLS')
}

export function encodeNop(): Buffer {
  return line('NOP')
}
