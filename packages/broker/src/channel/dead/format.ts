// The format of dead letters.

import {
  extensionBytesAt,
  frameBytesAt,
  headerEntries,
  HEADERS_AT,
  HEADERS_LENGTH_BYTES,
  MESSAGE_BODY_OFFSET,
  MESSAGE_ID_BYTES,
  withHeaders,
} from '@tsq/protocol'

import type { Failure } from '../responses/failures.ts'
import { EXACT_TO_MS, publishedMsAt } from '../../log/reading/frame-time.ts'

/** The failure details recorded in a dead letter's headers. */
export interface FailureDetails {
  /** The topic and the channel, as `orders/billing`. */
  readonly from: string
  /** The channel's epoch. A message that fails again after a seek gets a new dead letter. */
  readonly epoch: number
  readonly attempts: number
  readonly atMs: number
  readonly why: Failure
  /** The consumer of the last delivery, if known. */
  readonly by: string | undefined
  /** What that consumer said about the failure. */
  readonly error?: string | undefined
  readonly stack?: string | undefined
  /** Whether to add the message's publish time, which a finished record has too. */
  readonly hasAddedTime?: boolean
}

/** The prefix of the headers that only dead letters have. */
const DEAD_HEADER_PREFIX = '##dead_'

/** Builds a dead letter from the message at `start`, in PUB_EXT format: length(uint16) JSON body. */
export function encodeDeadLetter(
  frames: Buffer,
  start: number,
  hasHeaders: boolean,
  { from, epoch, attempts, atMs, why, by, error, stack, hasAddedTime }: FailureDetails,
): Buffer {
  const body = start + MESSAGE_BODY_OFFSET
  const id = frames.toString('latin1', body - MESSAGE_ID_BYTES, body)
  return changeHeaders(frames, start, hasHeaders, (name) => name.startsWith(DEAD_HEADER_PREFIX), {
    [`${DEAD_HEADER_PREFIX}from`]: from,
    [`${DEAD_HEADER_PREFIX}id`]: `${id}/${epoch}`,
    [`${DEAD_HEADER_PREFIX}attempts`]: String(attempts),
    [`${DEAD_HEADER_PREFIX}at`]: new Date(atMs).toISOString(),
    [`${DEAD_HEADER_PREFIX}why`]: why,
    ...(by === undefined ? {} : { [`${DEAD_HEADER_PREFIX}by`]: by }),
    ...(error === undefined ? {} : { [`${DEAD_HEADER_PREFIX}error`]: error }),
    ...(stack === undefined ? {} : { [`${DEAD_HEADER_PREFIX}stack`]: stack }),
    ...(hasAddedTime === true && {
      [`${DEAD_HEADER_PREFIX}added`]: new Date(
        publishedMsAt(frames, start) + EXACT_TO_MS,
      ).toISOString(),
    }),
  })
}

/** A message to be published, with or without headers before its body. */
export interface Message {
  readonly bytes: Buffer
  readonly hasHeaders: boolean
}

/** Rebuilds the original message from the dead letter at `start`, without its original delay. */
export function readMessage(frames: Buffer, start: number, hasHeaders: boolean): Message {
  const bytes = changeHeaders(frames, start, hasHeaders, isDeadLetterHeader, {})
  const body = HEADERS_LENGTH_BYTES + bytes.readUInt16BE(0)
  // The headers are `{}`. Omitting them keeps the topic in the format that older versions can read.
  if (body === HEADERS_LENGTH_BYTES + 2) return { bytes: bytes.subarray(body), hasHeaders: false }
  return { bytes, hasHeaders: true }
}

function isDeadLetterHeader(name: string): boolean {
  return name.startsWith(DEAD_HEADER_PREFIX) || name === '##defer'
}

/** Copies the message at `start` in PUB_EXT format, with other headers. */
export function changeHeaders(
  frames: Buffer,
  start: number,
  hasHeaders: boolean,
  isLeftOut: (name: string) => boolean,
  added: Readonly<Record<string, string>>,
): Buffer {
  const at = start + MESSAGE_BODY_OFFSET
  const body = hasHeaders ? at + extensionBytesAt(frames, at) : at
  const old = hasHeaders ? headerEntries(frames, at + HEADERS_AT, body) : []
  const members = old
    .filter(([name]) => !isLeftOut(name))
    .map(([name, json]) => `"${name}":${json}`)
  for (const [name, value] of Object.entries(added)) {
    members.push(`"${name}":${JSON.stringify(value)}`)
  }
  const json = Buffer.from(`{${members.join(',')}}`)
  return withHeaders(json, frames.subarray(body, start + frameBytesAt(frames, start)))
}
