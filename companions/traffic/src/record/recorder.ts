// Hot: every event of a capture passes through here.

import type { CaptureAccount } from '../account.ts'
import { MASK, Redaction } from '../fields/redaction.ts'
import type { Filter } from '../filter/filter.ts'
import type { CommandName } from '../nsq/command-names.ts'
import type { NsqEvent } from '../nsq/event.ts'
import { redact } from '../show/shown-body.ts'
import { addressOf } from '../tcp/address.ts'
import { BlockWriter } from './format/block-writer.ts'
import type { RecordedConnection } from './format/recorded.ts'
import type { MessageMasking } from './message-masking.ts'
import { bodyOf, messagesIn } from './messages.ts'
import { isOwnHost } from './this-machine.ts'

/** How much of a body the decoder must keep. nsqd's own limit is 5 MiB by default. */
export const MAX_BODY_BYTES = 64 << 20
/** The outcome of a publish that nsqd never read, because it closed the connection after an earlier error. */
const NOT_READ = 'CONNECTION_CLOSED'

/** Under a size limit: the most that a record takes besides its contents, with a block header and gzip's framing. */
const RECORD_BYTES = 120
const OUTCOME_BYTES = 18
/** Room is kept for this many outstanding responses. */
const MAX_RESERVED_OUTCOMES = 10_000
/** With more room than this, a connection's description certainly fits. */
const PLENTY_BYTES = 1 << 20

export interface RecorderOptions {
  readonly filter?: Filter | undefined
  /** Fields of JSON bodies to mask, such as `customer.name`. */
  readonly redacted?: readonly string[]
  /** Masks the usual names of secrets. */
  readonly masking?: MessageMasking | undefined
  /** The external addresses of the machine that captures, if it is this one. */
  readonly hosts?: readonly string[] | undefined
  readonly limit?: SizeLimit | undefined
}

export interface SizeLimit {
  /** How many more bytes of blocks may be written. */
  readonly room: () => number
  /** Called for the first publish that does not fit. No later one is recorded. */
  readonly onReached: () => void
}

export interface RecordedCounts {
  /** A batch counts as one. */
  publishes: number
  messages: number
  bytes: number
  refused: number
  /** Recorded publishes whose response was not captured. */
  unanswered: number
  /** Publishes that were not recorded: bytes are missing, or the filter rejected them. */
  incomplete: number
  filtered: number
}

/** Writes the publishes among the events, with nsqd's responses. */
export class Recorder {
  readonly counts: RecordedCounts = {
    publishes: 0,
    messages: 0,
    bytes: 0,
    refused: 0,
    unanswered: 0,
    incomplete: 0,
    filtered: 0,
  }
  /** Whether the size limit was reached. */
  isFull = false
  readonly redaction: Redaction
  readonly #blocks: BlockWriter
  readonly #options: RecorderOptions
  #event!: NsqEvent
  #lastAt = 0

  /** @param onBlock gets blocks that are borrowed for the call */
  constructor(onBlock: (block: Buffer) => void, options: RecorderOptions = {}) {
    this.#blocks = new BlockWriter(onBlock, () => this.#describeConnection())
    this.#options = options
    this.redaction = new Redaction(options.redacted ?? [])
  }

  readonly event = (event: NsqEvent): void => {
    const { kind, tag, at } = event
    this.#lastAt = at
    if (kind === 'pub') this.#publish(event)
    else if (kind === 'ok') this.#outcome(tag, '')
    else if (kind === 'error') this.#outcome(tag, event.reason)
    else if (kind === 'hole') {
      this.note(`${event.bytes} bytes are missing in connection ${event.session.connection.number}`)
    } else if (kind === 'close' && (event.reason === 'fin' || event.reason === 'rst')) {
      for (const unread of event.session.takeUnreadTags()) this.#outcome(unread, NOT_READ)
    }
  }

  /** Records a loss, which readers of the recording report. */
  note(text: string): void {
    if (this.#fits(Buffer.byteLength(text))) this.#blocks.note(this.#lastAt, text)
  }

  /** Flushes what is a second old. @param at the capture's time, in microseconds since 1970 */
  tick(at: number): void {
    this.#blocks.tick(at)
  }

  /** Adds to the account what was decoded but cannot be replayed as it happened. Call it after the capture. */
  addProblemsTo(account: CaptureAccount): void {
    const problems: readonly (readonly [count: number, text: string])[] = [
      [this.counts.incomplete, 'publishes not recorded because bytes of them are missing'],
      [
        account.unmatchedErrors,
        'errors that cannot be matched to their publish, so a refused one may be recorded as accepted',
      ],
    ]
    for (const [count, text] of problems) if (count > 0) account.addProblem(`${text}: ${count}`)
  }

  /** Writes the last block. */
  end(): void {
    this.#blocks.finish()
  }

  #publish(event: NsqEvent): void {
    const { counts } = this
    const { topic, delay, command, beganAt } = event
    this.#blocks.tick(event.at)
    if (command === '' || this.isFull) return
    if (this.#options.filter?.accepts(event) === false) {
      counts.filtered += 1
      return
    }
    if (!event.isWhole || event.end - event.start !== event.bytes) {
      counts.incomplete += 1
      return
    }
    this.#event = event
    const masked = this.#masked(command, event)
    if (this.#options.limit !== undefined && !this.#admits(masked?.length ?? event.bytes)) return
    counts.publishes += 1
    counts.unanswered += 1
    counts.messages += event.count
    counts.bytes += event.bytes
    event.tag = counts.publishes
    const { number } = event.session.connection
    const { tag, source, start, end } = event
    if (event.channel !== '') this.#blocks.channel(event.channel)
    if (masked !== undefined)
      this.#blocks.publish(tag, beganAt, number, topic, delay, command, masked)
    else this.#blocks.publish(tag, beganAt, number, topic, delay, command, source, start, end)
  }

  #outcome(tag: number, code: string): void {
    if (tag === 0 || !this.#fits(code.length)) return
    this.counts.unanswered -= 1
    if (code !== '') this.counts.refused += 1
    this.#blocks.outcome(tag, this.#lastAt, code)
  }

  /** Whether the current publish fits under the size limit, with the responses that are still to come. */
  #admits(bodyBytes: number): boolean {
    const reserved = Math.min(this.counts.unanswered, MAX_RESERVED_OUTCOMES) * OUTCOME_BYTES
    const bytes =
      bodyBytes +
      this.#event.topic.length +
      Buffer.byteLength(this.#event.channel) +
      reserved +
      2 * RECORD_BYTES
    if (this.#fits(bytes + PLENTY_BYTES)) return true
    if (this.#fits(bytes + Buffer.byteLength(JSON.stringify(this.#describeConnection()))))
      return true
    this.isFull = true
    this.#options.limit!.onReached()
    return false
  }

  #fits(bytes: number): boolean {
    const { limit } = this.#options
    if (limit === undefined) return true
    // gzip makes random data up to a thousandth larger.
    return (this.#blocks.pendingBytes + bytes) * 1.001 + RECORD_BYTES <= limit.room()
  }

  /** Undefined if nothing is to be masked. */
  #masked(command: CommandName, event: NsqEvent): Buffer | undefined {
    const { masking } = this.#options
    if (masking === undefined && this.redaction.isEmpty) return undefined
    const { buffer, byteOffset, length } = event.body
    const body = Buffer.from(buffer, byteOffset, length)
    const redacted = this.redaction.isEmpty ? body : this.#redact(command, body)
    return masking?.publish(command, redacted) ?? redacted
  }

  #redact(command: CommandName, body: Buffer): Buffer {
    const messages = messagesIn({ command, body })
    if (messages === undefined) return Buffer.from(MASK)
    const masked = messages.map((message) => ({
      ...message,
      body: Buffer.from(redact(message.body, this.redaction) ?? MASK),
    }))
    return bodyOf(command, masked)
  }

  #describeConnection(): Omit<RecordedConnection, 'number'> {
    const { connection, identity, isHttp } = this.#event.session
    const { client, nsqd, nsqdAliases = [] } = connection
    const { hosts = [] } = this.#options
    const isHere = [nsqd, ...nsqdAliases].some(({ host }) => isOwnHost(host, hosts))
    const aliases = nsqdAliases.map(addressOf).filter((alias) => alias !== addressOf(nsqd))
    return {
      client: addressOf(client),
      nsqd: addressOf(nsqd),
      clientId: identity?.clientId ?? '',
      server: { isHttp, aliases, hosts: isHere ? hosts : [] },
    }
  }
}
