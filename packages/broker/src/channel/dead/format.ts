// The format of dead letters.

import {
  addedMsOf,
  CHILD_HEADER,
  extensionBytesAt,
  frameBytesAt,
  headerEntries,
  HeaderFinder,
  HEADERS_AT,
  HEADERS_LENGTH_BYTES,
  MESSAGE_BODY_OFFSET,
  MESSAGE_ID_BYTES,
  withHeaders,
} from '@tsq/protocol'

import type { Failure } from '../responses/failures.ts'
import { EXACT_TO_MS, publishedMsAt } from '../../log/reading/frame-time.ts'
import { isRepeatHeader, isWithinHeaderLimits, shortError } from '../../base/repeats.ts'

/** What a dead letter says of its message's runs, with `keep_finished`. */
export interface Runs {
  /** When the last one began, in Unix ms. */
  readonly startedMs: number | undefined
  readonly interruptions: number
}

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
  readonly runs?: Runs | undefined
}

/** The prefix of the headers that only dead letters have. */
const DEAD_HEADER_PREFIX = '##dead_'

const CHILD = new HeaderFinder(CHILD_HEADER)
const ID = new HeaderFinder('##id')

export const ADDED = new HeaderFinder('##added')

/** When the message at `start` was published, or else written to an outbox, in whole Unix ms. */
export function addedMsAt(frames: Buffer, start: number, mayHaveHeader: boolean): number {
  const publishedMs = Math.floor(publishedMsAt(frames, start) + EXACT_TO_MS)
  if (!mayHaveHeader || !ADDED.findInFrame(frames, start)) return publishedMs
  return addedMsOf(frames.toString('latin1', ADDED.start, ADDED.end), publishedMs)
}

/** Builds a dead letter from the message at `start`, in PUB_EXT format: length(uint16) JSON body. */
export function encodeDeadLetter(
  frames: Buffer,
  start: number,
  hasHeaders: boolean,
  { from, epoch, attempts, atMs, why, by, error, stack, hasAddedTime, runs }: FailureDetails,
): Buffer {
  const body = start + MESSAGE_BODY_OFFSET
  const id = frames.toString('latin1', body - MESSAGE_ID_BYTES, body)
  const addedMs = addedMsAt(frames, start, hasHeaders)
  const { startedMs, interruptions = 0 } = runs ?? {}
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
      [`${DEAD_HEADER_PREFIX}added`]: new Date(addedMs).toISOString(),
    }),
    ...(startedMs !== undefined && {
      [`${DEAD_HEADER_PREFIX}started`]: new Date(Math.max(startedMs, addedMs)).toISOString(),
    }),
    ...(interruptions > 0 && { [`${DEAD_HEADER_PREFIX}interruptions`]: String(interruptions) }),
  })
}

/** A message to be published, with or without headers before its body. */
export interface Message {
  readonly bytes: Buffer
  readonly hasHeaders: boolean
}

/** Rebuilds the original message from the dead letter at `start`, without its original delay. */
export function readMessage(frames: Buffer, start: number, hasHeaders: boolean): Message {
  const failure = failureHeadersOf(frames, start, hasHeaders)
  // A child goes by its first message id, by which its parent must find the retry too.
  const isChild = hasHeaders && CHILD.findInFrame(frames, start) && !ID.findInFrame(frames, start)
  const firstId = isChild ? failure.get('id')?.slice(0, MESSAGE_ID_BYTES) : undefined
  const id = firstId === undefined ? {} : { '##id': firstId }
  // Only the dead letters of a channel with `keep_finished` have this header.
  if (failure.has('added')) {
    const error = failure.get('error')
    const marks = {
      '##repeat': 'retry',
      ...(error !== undefined && { '##repeat_error': shortError(error) }),
    }
    const isLeftOut = (name: string): boolean => isDeadLetterHeader(name) || isRepeatHeader(name)
    const marked = changeHeaders(frames, start, true, isLeftOut, { ...marks, ...id })
    if (isWithinHeaderLimits(marked)) return { bytes: marked, hasHeaders: true }
  }
  const bytes = changeHeaders(frames, start, hasHeaders, isDeadLetterHeader, id)
  const body = HEADERS_LENGTH_BYTES + bytes.readUInt16BE(0)
  // The headers are `{}`. Omitting them keeps the topic in the format without headers.
  if (body === HEADERS_LENGTH_BYTES + 2) return { bytes: bytes.subarray(body), hasHeaders: false }
  return { bytes, hasHeaders: true }
}

/** The `##dead_` headers of the dead letter at `start`, by the rest of their names. */
export function failureHeadersOf(
  frames: Buffer,
  start: number,
  hasHeaders: boolean,
): Map<string, string> {
  const at = start + MESSAGE_BODY_OFFSET
  const all = hasHeaders
    ? headerEntries(frames, at + HEADERS_AT, at + extensionBytesAt(frames, at))
    : []
  return new Map(
    all
      .filter(([name, json]) => name.startsWith(DEAD_HEADER_PREFIX) && json.startsWith('"'))
      .map(([name, json]) => [name.slice(DEAD_HEADER_PREFIX.length), JSON.parse(json) as string]),
  )
}

export function isDeadLetterHeader(name: string): boolean {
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
