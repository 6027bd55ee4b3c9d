// Reads a channel's messages without consuming them.

import {
  type ChildCounts,
  decodeMessage,
  extensionBytesAt,
  FRAME_HEADER_BYTES,
  frameBytesAt,
  HEADERS_AT,
} from '@tsq/protocol'

import { splitRecord } from '../channel/finished/format.ts'
import type { ChannelView } from '../channel/interfaces.ts'
import { isWaiting } from '../channel/operations/dropping.ts'
import { DUE, IN_FLIGHT, SETTLED } from '../window/cells.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { Steps } from '../base/steps.ts'
import { listByKey } from './delivery-order.ts'
import { type Listed, listUnsettled, type PeekState } from './listing.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { type Found, LogReader } from '../log/reading/log-reader.ts'

export interface PeekLimits {
  /** Whether the messages are finished records, whose results are no part of their bodies. */
  readonly areRecords?: boolean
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
  /** Why its last attempt has failed. Only pages have it. */
  readonly error?: string
  /** What its current run has last reported. Only pages have it. */
  readonly progress_json?: string
  /** Present if it is cancelled, and its run has not ended. Only pages have it. */
  readonly stopping?: true
  /** Present if it is deferred until its children have ended. */
  readonly children?: ChildCounts
  /** The result in a finished record. */
  readonly result_json?: string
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
  /** False if a read failed, or if the search reached an internal limit before it found all messages or as many as were requested. */
  readonly complete: boolean
}

/** How many messages are examined per step, including skipped ones. */
const STEPS_AT_ONCE = 512
/** How many segments are opened per step. */
const SCANS_AT_ONCE = 4
/** How many places on disk a request may read from. In the order of delivery, each of 100 messages may be in another. */
const MAX_SCANS = 128
/** A message that is further ahead than this is looked up in the segment's index. */
const MAX_SCANNED_GAP = 64
/** The maximum number of messages examined, so that no request keeps the node busy. */
const MAX_STEPS = 100_000
/** The maximum total size of the bodies in a response. */
const MAX_RESPONSE_BYTES = 4 * 1024 * 1024

/**
 * Shows up to `limit` messages of a channel that are in a state: of the waiting ones, redeliveries and then the others in the
 * order of delivery; messages in flight oldest first; deferred ones by due time.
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
  const { window } = view
  const all = yield* state === 'waiting'
    ? listWaiting(view, limits.limit)
    : listUnsettled(view, state, limits.limit)
  for (const listed of all) {
    if (request.isDone) break
    const found = request.jumpTo(listed.sequence)
    if (found.kind === 'frame' && !isFilteredOut(view, listed.sequence, found))
      request.take(found, listed, clientOf(listed.owner))
    yield* request.pause()
  }
  if (state !== 'waiting') return request.result()
  // Checked for each message, since the channel keeps running between steps.
  const isUnread = (sequence: number, frame: FoundFrame): boolean =>
    window.stateOf(sequence) === (frame.isDeferred ? DUE : SETTLED) &&
    isWaiting(window, sequence, frame.isDeferred) &&
    !isFilteredOut(view, sequence, frame)
  yield* request.walk(window.cursor, view.releasedSequence, isUnread)
  return request.result()
}

/** Whether a pending message is one that the channel's filter has yet to skip. */
export function isFilteredOut(
  { window, messages: { filter } }: ChannelView,
  sequence: number,
  { bytes, start, hasHeaders, dueMs }: FoundFrame,
): boolean {
  if (filter === undefined || window.stateOf(sequence) === IN_FLIGHT) return false
  return filter.rejects(sequence, bytes, start, hasHeaders, dueMs)
}

/** The waiting messages that go before the unread ones. Those that the key scheduler has not indexed come last, oldest first. */
function* listWaiting(view: ChannelView, limit: number): Steps<Listed[]> {
  const { window, index } = view
  const chosen = index === undefined ? [] : yield* listByKey(window, index, limit)
  const listed = chosen.map((sequence) => ({
    ...freshAt(sequence),
    attempts: window.attemptsOf(sequence),
  }))
  if (listed.length === limit) return listed
  const oldest = yield* listUnsettled(view, 'waiting', limit)
  return [...listed, ...oldest.filter(({ sequence }) => !chosen.includes(sequence))]
}

/** Shows the messages that a topic keeps for its first channel. */
export function* peekTopic(log: TopicLog, limits: PeekLimits): Steps<Peeked> {
  const request = new PeekRequest(log, limits)
  yield* request.walk(log.firstSequence, log.committedSequence, (_, { isDeferred }) => !isDeferred)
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
  #lastListed = 0
  #hasReadError = false

  constructor(log: TopicLog, limits: PeekLimits) {
    this.#reader = new LogReader(log, MAX_SCANS)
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
    return { messages: this.#messages, complete: !isCutShort && !this.#hasReadError }
  }

  find(sequence: number): Found {
    this.#steps += 1
    const found = this.#reader.find(sequence)
    if (found.kind === 'gap' && found.error !== undefined) this.#hasReadError = true
    return found
  }

  /** Like {@link find}, for messages that may be anywhere in the log. */
  jumpTo(sequence: number): Found {
    // The scanner would read everything in between.
    if (sequence > this.#lastListed + MAX_SCANNED_GAP) this.#reader.resetScanner()
    this.#lastListed = sequence
    return this.find(sequence)
  }

  *pause(): Steps<void> {
    const scans = this.#reader.scans - this.#scansBefore
    const isDue = this.#steps % STEPS_AT_ONCE === 0 || scans >= SCANS_AT_ONCE
    if (!isDue && !this.#reader.isPauseDue) return
    this.#scansBefore = this.#reader.scans
    this.#reader.beforePause()
    yield
  }

  /** Adds those messages of a range for which `isUnread` returns true. */
  *walk(
    from: number,
    to: number,
    isUnread: (sequence: number, frame: FoundFrame) => boolean,
  ): Steps<void> {
    let sequence = from
    while (sequence < to && !this.isDone) {
      const found = this.find(sequence)
      if (found.kind === 'gap') {
        sequence = found.next
      } else {
        if (isUnread(sequence, found)) this.take(found, freshAt(sequence), undefined)
        sequence += 1
      }
      yield* this.pause()
    }
  }

  take(found: FoundFrame, listed: Listed, client: string | undefined): void {
    const { areRecords, maxBytes } = this.#limits
    const frame = areRecords ? splitRecord(found).frame : found
    const { message, bytes } = showMessage(frame, listed, client, maxBytes)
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
    ...(listed.error === undefined ? {} : { error: listed.error }),
    ...(listed.progress === undefined ? {} : { progress_json: listed.progress }),
    ...(listed.children && { children: listed.children }),
    ...(listed.stopping && { stopping: listed.stopping }),
    ...(hasHeaders ? { headers: whole.toString('utf8', HEADERS_AT, extension) } : {}),
    body_base64: shown.toString('base64'),
    body_bytes: body.length,
    truncated: shown.length < body.length,
  }
  const notes = (listed.error?.length ?? 0) + (listed.progress?.length ?? 0)
  return { message, bytes: extension + shown.length + notes }
}

function freshAt(sequence: number): Listed {
  return { sequence, state: 'waiting', attempts: 0, dueMs: undefined, owner: 0 }
}
