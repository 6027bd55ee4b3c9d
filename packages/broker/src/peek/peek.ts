// Reads a channel's messages without consuming them.

import {
  decodeMessage,
  extensionBytesAt,
  FRAME_HEADER_BYTES,
  frameBytesAt,
  HEADERS_AT,
} from '@tsq/protocol'

import { isWaiting } from '../channel/operations/dropping.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Steps } from '../steps.ts'
import { type ChannelView, type Listed, listUnsettled, type PeekState } from './listing.ts'
import { type Found, type FoundFrame, LogReader } from './log-reader.ts'

export interface PeekLimits {
  /** The maximum number of messages. */
  readonly limit: number
  /** Each body is truncated to this size. */
  readonly maxBytes: number
}

/** A message as `/peek` shows it. */
export interface PeekedMessage {
  readonly id: string
  /** As text, because a number cannot hold it. */
  readonly timestamp_ns: string
  /** Deliveries so far. */
  readonly attempts: number
  readonly state: PeekState
  /** Unix ms at which a deferred message comes due, or one in flight times out. */
  readonly due?: number
  /** The client that has the message in flight. */
  readonly client?: string
  /** JSON text, since parsing would round large numbers. Absent for a message without any. */
  readonly headers?: string
  readonly body_base64: string
  /** Length of the whole body. */
  readonly body_bytes: number
  readonly truncated: boolean
}

/** The response of `/peek`. */
export interface Peeked {
  readonly messages: readonly PeekedMessage[]
  /** False if the search stopped at an internal limit before it found all messages, or as many as were requested. */
  readonly complete: boolean
}

/** How many messages are examined per step, including skipped ones. */
const STEPS_AT_ONCE = 512
/** How many segments are opened per step. */
const SCANS_AT_ONCE = 4
/** The maximum number of messages examined, so that no request keeps the node busy. */
const MAX_STEPS = 100_000
/** The maximum total size of the bodies in a response. */
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024

/**
 * Shows up to `limit` messages of a channel that are in a state: waiting ones oldest first, with the unread
 * ones last; messages in flight oldest first; deferred ones by due time.
 *
 * @param clientOf returns the name of the subscriber with this id.
 */
export function* peekChannel(
  view: ChannelView,
  state: PeekState,
  limits: PeekLimits,
  clientOf: (owner: number) => string | undefined,
): Steps<Peeked> {
  const request = new PeekRequest(view.log, limits)
  for (const listed of yield* listUnsettled(view, state, limits.limit)) {
    if (request.isDone) break
    const found = request.find(listed.sequence)
    if (found.kind === 'frame') request.take(found, listed, clientOf(listed.owner))
    yield* request.pause()
  }
  if (state !== 'waiting') return request.result()
  // Checked for each message, since the channel keeps running between steps.
  const isFresh = (sequence: number): boolean =>
    sequence >= view.window.cursor && isWaiting(view.window, sequence, false)
  yield* request.walk(view.window.cursor, view.releasedSequence, isFresh)
  return request.result()
}

/** Shows the messages that a topic keeps for its first channel. */
export function* peekTopic(log: TopicLog, limits: PeekLimits): Steps<Peeked> {
  const request = new PeekRequest(log, limits)
  yield* request.walk(log.firstSequence, log.committedSequence, () => true)
  return request.result()
}

/** One request, with its limits. */
class PeekRequest {
  readonly #messages: PeekedMessage[] = []
  readonly #reader: LogReader
  readonly #limits: PeekLimits
  #steps = 0
  #scansBefore = 0
  #bytes = 0

  constructor(log: TopicLog, limits: PeekLimits) {
    this.#reader = new LogReader(log)
    this.#limits = limits
  }

  get isDone(): boolean {
    return this.#isFull || this.#steps >= MAX_STEPS || this.#bytes >= MAX_RESPONSE_BYTES
  }

  get #isFull(): boolean {
    return this.#messages.length >= this.#limits.limit
  }

  result(): Peeked {
    const isCutShort = !this.#isFull && (this.isDone || this.#reader.isSpent)
    return { messages: this.#messages, complete: !isCutShort }
  }

  find(sequence: number): Found {
    this.#steps += 1
    return this.#reader.find(sequence)
  }

  *pause(): Steps<void> {
    const scans = this.#reader.scans - this.#scansBefore
    if (this.#steps % STEPS_AT_ONCE !== 0 && scans < SCANS_AT_ONCE) return
    this.#scansBefore = this.#reader.scans
    this.#reader.resetScanner()
    yield
  }

  /** Adds messages that were never delivered. Skips deferred ones and those for which `isFresh` returns false. */
  *walk(from: number, to: number, isFresh: (sequence: number) => boolean): Steps<void> {
    let sequence = from
    while (sequence < to && !this.isDone) {
      const found = this.find(sequence)
      if (found.kind === 'gap') {
        sequence = found.next
      } else {
        if (!found.isDeferred && isFresh(sequence)) this.take(found, freshAt(sequence), undefined)
        sequence += 1
      }
      yield* this.pause()
    }
  }

  take(found: FoundFrame, listed: Listed, client: string | undefined): void {
    const { message, bytes } = showMessage(found, listed, client, this.#limits.maxBytes)
    this.#messages.push(message)
    this.#bytes += bytes
  }
}

/** @returns also how many bytes of the message are shown. */
export function showMessage(
  { bytes, start, hasHeaders }: FoundFrame,
  listed: Listed,
  client: string | undefined,
  maxBytes: number,
): { readonly message: PeekedMessage; readonly bytes: number } {
  const frame = bytes.subarray(start + FRAME_HEADER_BYTES, start + frameBytesAt(bytes, start))
  const { id, timestampNs, body: whole } = decodeMessage(frame)
  const extension = hasHeaders ? extensionBytesAt(whole, 0) : 0
  const body = whole.subarray(extension)
  const shown = body.subarray(0, maxBytes)
  const message = {
    id,
    timestamp_ns: String(timestampNs),
    attempts: listed.attempts,
    state: listed.state,
    ...(listed.dueMs === undefined ? {} : { due: listed.dueMs }),
    ...(client === undefined ? {} : { client }),
    ...(hasHeaders ? { headers: whole.toString('utf8', HEADERS_AT, extension) } : {}),
    body_base64: shown.toString('base64'),
    body_bytes: body.length,
    truncated: shown.length < body.length,
  }
  return { message, bytes: extension + shown.length }
}

function freshAt(sequence: number): Listed {
  return { sequence, state: 'waiting', attempts: 0, dueMs: undefined, owner: 0 }
}
