// Lists a channel's messages in the order of the log, a page at a time. Unlike the order of
// delivery, that order never changes, so a page can begin at any message at no extra cost.

import { frameBytesAt, isRecordTopic } from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import { splitRecord } from '../channel/finished/format.ts'
import type { ChannelView } from '../channel/interfaces.ts'
import { DEFERRED, DUE, HELD, IN_FLIGHT, SETTLED, WAITING } from '../window/cells.ts'
import { DeadLetterFilter, type Where } from './filter.ts'
import { sequenceOf } from '../history/positions.ts'
import { isForAnother, singleChannelMarkerOf } from '../log/single-channel.ts'
import { countUpTo } from '../base/sorted.ts'
import type { Steps } from '../base/steps.ts'
import type { TopicPart } from '../topic/part.ts'
import type { Topic } from '../topic/topic.ts'
import type { Listed, PeekState } from './listing.ts'
import { whereabouts } from './locate.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import { isFilteredOut, type PeekedMessage, type PeekLimits, showMessage } from './peek.ts'

const MIB = 1024 * 1024
// Work is counted in bytes read, and other costs are converted to those.
const LOOKUP_WORK = 32
export const FRAME_WORK = 512
const SCAN_WORK = MIB
/** The work of one request, which its logs share: at most 260,000 messages are read. */
export const MAX_WORK = 128 * MIB
const STEP_WORK = 4 * MIB
/** The total size of the messages in a response, apart from the last of each log. */
export const MAX_PAGE_BYTES = 4 * MIB
/** How many consecutive sequence numbers are looked up before the next gap is searched for. */
const RUN = 256

const CODES: Record<PageQuery['state'], readonly number[]> = {
  pending: [WAITING, HELD, DUE, DEFERRED, IN_FLIGHT],
  waiting: [WAITING, HELD, DUE],
  deferred: [DEFERRED],
  in_flight: [IN_FLIGHT],
}

export interface PageQuery extends PeekLimits {
  /** `pending` stands for the other three. */
  readonly state: PeekState | 'pending'
  readonly where?: Where | undefined
  /** The header `name`, which is a job's name. */
  readonly name?: string | undefined
  /** Message ids. Each log continues after the latest that is its own. */
  readonly after: readonly string[]
  readonly wallMs: number
  /** Returns the name of the subscriber with this id. */
  readonly clientOf: (owner: number) => string | undefined
}

/** What was found in one log. */
export interface LogPage {
  readonly messages: readonly PeekedMessage[]
  /** The id up to which the log was searched. Undefined if there was nothing to search. */
  readonly last: string | undefined
  /** Whether the search stopped before the end of the log. */
  readonly more: boolean
}

/** Lists up to `limit` messages from each log of a topic. @throws if a read fails. */
export function* listPages(
  topic: Topic,
  name: ChannelLog['name'],
  query: PageQuery,
): Steps<LogPage[]> {
  const parts = topic.listedParts
  const pages: LogPage[] = []
  for (const part of parts) {
    const channel = part.channels.get(name)
    if (channel !== undefined)
      pages.push(yield* new LogSearch(part, channel, query).run(parts.length))
  }
  return pages
}

/** One request's search of one log. The channel keeps running between its steps. */
class LogSearch {
  readonly #part: TopicPart
  readonly #channel: ChannelLog
  readonly #view: ChannelView
  readonly #query: PageQuery
  readonly #reader: LogReader
  readonly #filter: DeadLetterFilter
  readonly #marker: number
  /** For `in_flight`: those messages, ascending. They may be a few among millions of others. */
  readonly #inFlight: readonly number[] | undefined
  #work = 0
  #lastRead = 0

  constructor(part: TopicPart, channel: ChannelLog, query: PageQuery) {
    this.#part = part
    this.#channel = channel
    this.#view = channel.view()
    this.#query = query
    this.#reader = new LogReader(part.log, Infinity)
    this.#filter = new DeadLetterFilter({ where: query.where, name: query.name })
    this.#marker = singleChannelMarkerOf(channel.name)
    if (query.state === 'in_flight')
      this.#inFlight = this.#view.window.inFlightOf(() => true, channel.inFlightCount)
  }

  /** @param logs how many logs share the limits of the request. */
  *run(logs: number): Steps<LogPage> {
    const part = this.#part
    const { after, limit, maxBytes, clientOf } = this.#query
    const from = Math.max(0, ...after.map((id) => sequenceOf(part, id) ?? 0)) + 1
    const end = part.fanout.endSequence
    const messages: PeekedMessage[] = []
    const upTo = (next: number): LogPage => ({
      messages,
      last: next > from ? part.intake.idOf(next - 1) : undefined,
      more: next < end,
    })
    let bytes = 0
    let pauseAt = STEP_WORK
    for (let at = from, runEnd = 0; ;) {
      if (at >= runEnd) {
        at = this.#skipGap(at)
        runEnd = at + RUN
      }
      if (at >= end) return upTo(end)
      // A log that was closed meanwhile would look empty.
      if (this.#work >= MAX_WORK / logs || this.#channel.isExiting || part.isExiting)
        return upTo(at)
      const found = this.#mayMatch(at) ? this.#read(at) : at + 1
      const listed = typeof found === 'number' ? undefined : this.#match(at, found)
      if (listed !== undefined) {
        if (messages.length === limit || bytes >= MAX_PAGE_BYTES / logs) return upTo(at)
        const shown = showMessage(found as FoundFrame, listed, clientOf(listed.owner), maxBytes)
        messages.push(shown.message)
        bytes += shown.bytes
      }
      at = typeof found === 'number' ? found : at + 1
      if (this.#work < pauseAt) continue
      pauseAt = this.#work + STEP_WORK
      this.#reader.beforePause()
      yield
    }
  }

  /** From here on, only the log can tell whether a message without cells matches. */
  get #unknownFrom(): number {
    const { state } = this.#query
    if (state === 'in_flight') return Infinity
    if (state !== 'deferred') return this.#view.window.cursor
    return this.#view.deferral.scannedBelow(this.#part.releasedSequence)
  }

  /** No message between `from` and the result matches. */
  #skipGap(from: number): number {
    const { window, log } = this.#view
    if (this.#inFlight !== undefined)
      return this.#inFlight[countUpTo(this.#inFlight, from - 1)] ?? Infinity
    const held = this.#query.state === 'deferred' ? Infinity : window.held.next(from)
    const unread = window.droppedAhead.skip(Math.max(from, this.#unknownFrom, log.firstSequence))
    return Math.min(window.skipSettled(from), held, log.holes.skip(unread))
  }

  /** Decides what can be decided without reading the message. */
  #mayMatch(sequence: number): boolean {
    const { window, deferral } = this.#view
    const code = window.stateOf(sequence)
    this.#work += LOOKUP_WORK
    if (code !== SETTLED) return CODES[this.#query.state].includes(code)
    return sequence >= this.#unknownFrom && !deferral.ahead.has(sequence)
  }

  /** Returns the next sequence number to try if the message is gone. @throws if the read fails. */
  #read(sequence: number): FoundFrame | number {
    const reader = this.#reader
    const { scans } = reader
    // The scanner would read everything in between.
    const isNear = sequence - this.#lastRead < 8
    const skipped = isNear ? 0 : this.#view.log.diskBytesBetween(this.#lastRead, sequence)
    if (skipped > SCAN_WORK) reader.resetScanner()
    else this.#work += skipped
    this.#lastRead = sequence
    // Most pages are full after `limit` messages, so the first scan reads no further ahead.
    const found = reader.find(sequence, scans === 0 ? sequence + this.#query.limit + 1 : Infinity)
    this.#work += FRAME_WORK + (reader.scans - scans) * SCAN_WORK
    if (found.kind === 'gap' && found.error !== undefined) throw found.error
    if (found.kind === 'gap') return found.next
    this.#work += frameBytesAt(found.bytes, found.start)
    return isRecordTopic(this.#part.name) ? splitRecord(found).frame : found
  }

  #match(sequence: number, frame: FoundFrame): Listed | undefined {
    const { window, deferral } = this.#view
    const { state: wanted, wallMs } = this.#query
    if (isForAnother(frame.dueMs, this.#marker)) return undefined
    if (isFilteredOut(this.#view, sequence, frame)) return undefined
    const wasAbsorbed = frame.isDeferred && sequence < deferral.absorbedSequence
    if (wasAbsorbed && window.stateOf(sequence) === SETTLED) return undefined
    const laterMs = frame.dueMs > wallMs ? frame.dueMs : undefined
    const {
      state,
      attempts = 0,
      dueMs,
      owner = 0,
      error,
      progress,
      stopping,
      children,
    } = whereabouts(this.#view, sequence, laterMs)
    if (state === 'finished' || state === 'dead') return undefined
    if ((wanted !== 'pending' && state !== wanted) || !this.#filter.matches(frame)) return undefined
    return { sequence, state, attempts, dueMs, owner, error, progress, stopping, children }
  }
}
