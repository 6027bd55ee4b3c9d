// Hot with --speed=max: every publish passes through here.

import { ClosedError, NsqError, OutcomeUnknownError, Producer, ServerError } from '@tsq/client'
import { RawJson, withLimitHint } from '@tsq/protocol'

import type { Account, Tally } from '../nsq/account.ts'
import type { RecordedMessage } from '../../record/messages.ts'
import { type ChannelPublisher, ChannelPublishError } from './channel-publisher.ts'
import { adviceFor, type ClientOptions } from './reach.ts'

/** Limits on unacknowledged publishes per connection. */
const MAX_OPEN = 1_000
const MAX_OPEN_BYTES = 16 * 1024 * 1024
/** A blocked sender resumes only at this fraction of the limits, so that writes stay large. */
const LOW_WATER = 0.5
const RETRY_MS = 100
const MAX_BODY_BYTES = 0x7fff_0000
/** nsqd's default for `--max-body-size`. */
const DEFAULT_MAX_BODY_BYTES = 5 << 20
const SIZE_BYTES = 4

/** The client id of a replay, by which a live one recognises its own publishes. */
export const OWN_CLIENT_ID = `tsq-replay-${process.pid}`

export interface LaneOptions {
  readonly giveUpAfterMs: number
  readonly client?: ClientOptions | undefined
  readonly channels: ChannelPublisher
  /** Called when the target will refuse every publish. */
  readonly onFatal: (reason: string) => void
  /** Aborted when retries must stop. */
  readonly signal: AbortSignal
}

/** One publish command. */
export interface OutgoingPublish {
  readonly tally: Tally
  readonly topic: string
  /** The only channel that gets it. It travels apart, so the lane must be idle before and after. */
  readonly channel: string | undefined
  readonly messages: readonly RecordedMessage[]
  readonly bytes: number
  readonly delayMs: number | undefined
  /** Lines that fit in an HTTP request may be too large as one MPUB, which adds a size to each. */
  readonly isHttp: boolean
  /** Called when nsqd has acknowledged it. */
  readonly onAcked: (() => void) | undefined
}

/** One connection to a target. All publishes of a recorded connection use the same lane, which keeps their order. */
export class Lane {
  readonly target: string
  readonly #account: Account
  readonly #options: LaneOptions
  #opened: Producer | undefined
  #open = 0
  #openBytes = 0
  #room: PromiseWithResolvers<void> | undefined
  #onIdle: (() => void) | undefined

  constructor(target: string, account: Account, options: LaneOptions) {
    this.target = target
    this.#account = account
    this.#options = options
  }

  /** A dry run never needs it. */
  #producer(): Producer {
    return (this.#opened ??= this.#newProducer())
  }

  #newProducer(): Producer {
    const options = this.#options
    const producer = new Producer({
      ...options.client,
      nsqd: this.target,
      clientId: OWN_CLIENT_ID,
      maxMessageBytes: MAX_BODY_BYTES,
      maxBodyBytes: MAX_BODY_BYTES,
      // The lane applies its own backpressure, so the producer must refuse nothing.
      maxPendingMessages: Number.MAX_SAFE_INTEGER,
      maxPendingBytes: Number.MAX_SAFE_INTEGER,
      optionalHeaders: true,
      // The lane's deadline must expire before the producer's.
      queueTimeoutMs: options.giveUpAfterMs + 1,
      closeTimeoutMs: 1_000,
      reconnectMinMs: RETRY_MS,
      reconnectMaxMs: 10 * RETRY_MS,
    })
    // Errors are handled per publish.
    producer.on('error', () => {})
    return producer
  }

  /** Resolves after the first connection attempt, even if it fails. */
  async connect(): Promise<void> {
    await this.#producer()
      .connect()
      .catch(() => {})
  }

  /** Returns undefined if another publish may be sent, and otherwise a promise after which to check again. */
  room(): Promise<void> | undefined {
    if (this.#open < MAX_OPEN && this.#openBytes < MAX_OPEN_BYTES) return undefined
    this.#room ??= Promise.withResolvers()
    return this.#room.promise
  }

  /** Wakes the sender that is waiting in `room`. */
  wake(): void {
    this.#room?.resolve()
    this.#room = undefined
  }

  /** @param nowMs the approximate current time */
  send(outgoing: OutgoingPublish, nowMs: number): void {
    this.#open += 1
    this.#openBytes += outgoing.bytes
    this.#try(outgoing, nowMs + this.#options.giveUpAfterMs)
  }

  /** Resolves when everything that was sent is accounted for. */
  async settled(): Promise<void> {
    if (this.#open > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve))
  }

  async close(): Promise<void> {
    await this.#opened?.close()
  }

  #try(outgoing: OutgoingPublish, deadlineMs: number): void {
    this.#publish(outgoing).then(
      () => this.#succeed(outgoing),
      (error: unknown) => this.#fail(outgoing, deadlineMs, error),
    )
  }

  #succeed(outgoing: OutgoingPublish): void {
    const { tally, messages, onAcked } = outgoing
    tally.acked += 1
    onAcked?.()
    const hasHeaders = messages[0]?.headers !== undefined
    if (hasHeaders && this.#producer().server?.headers === false) {
      this.#account.withoutHeaders += messages.length
    }
    this.#end(outgoing)
  }

  #fail(outgoing: OutgoingPublish, deadlineMs: number, error: unknown): void {
    const { tally, messages } = outgoing
    const { signal } = this.#options
    const isOver = signal.aborted || performance.now() >= deadlineMs
    const outcome = error instanceof ChannelPublishError ? error.outcome : 'refused'
    const isRetryable = error instanceof NsqError ? error.retryable : outcome !== 'refused'
    if (error instanceof ClosedError || (isRetryable && isOver)) tally.givenUp += 1
    else if (!isRetryable) {
      const { message } = error as Error
      this.#account.refuse(tally, codeOf(error), withLimitHint(message))
      const advice = adviceFor(error)
      if (advice !== undefined) this.#options.onFatal(`${this.target}: ${message}; ${advice}`)
    } else {
      if (error instanceof OutcomeUnknownError || outcome === 'unknown')
        tally.maybeTwice += messages.length
      setTimeout(() => this.#try(outgoing, deadlineMs), RETRY_MS)
      return
    }
    this.#end(outgoing)
  }

  #end({ bytes }: OutgoingPublish): void {
    this.#open -= 1
    this.#openBytes -= bytes
    const isBelowLowWater =
      this.#open <= MAX_OPEN * LOW_WATER && this.#openBytes <= MAX_OPEN_BYTES * LOW_WATER
    if (isBelowLowWater && this.#room !== undefined) this.wake()
    if (this.#open === 0) this.#onIdle?.()
  }

  #publish({
    topic,
    channel,
    messages,
    delayMs,
    bytes,
    isHttp,
  }: OutgoingPublish): Promise<unknown> {
    if (channel !== undefined) return this.#publishToChannel(topic, channel, messages, delayMs)
    if (!isHttp || bytes <= DEFAULT_MAX_BODY_BYTES)
      return this.#publishAll(topic, messages, delayMs)
    return Promise.all(split(messages).map((part) => this.#publishAll(topic, part, delayMs)))
  }

  async #publishToChannel(
    topic: string,
    channel: string,
    messages: readonly RecordedMessage[],
    delayMs: number | undefined,
  ): Promise<void> {
    const { channels } = this.#options
    // A target that is down must not be taken for one without an HTTP API.
    await this.#producer().connect()
    if (await channels.isAvailable()) {
      for (const message of messages) await channels.publish(topic, channel, message)
      return
    }
    await this.#publishAll(topic, messages, delayMs)
    this.#account.withoutChannel += messages.length
  }

  #publishAll(
    topic: string,
    messages: readonly RecordedMessage[],
    delayMs: number | undefined,
  ): Promise<unknown> {
    const [first] = messages
    if (messages.length === 1) {
      const { body, headers } = first!
      const options =
        delayMs === undefined && headers === undefined
          ? undefined
          : { delayMs, headers: verbatim(headers) }
      return this.#producer().publish(topic, body, options)
    }
    const same = JSON.stringify(first?.headers)
    if (messages.every(({ headers }) => JSON.stringify(headers) === same)) {
      const bodies = messages.map(({ body }) => body)
      return this.#producer().publishMany(topic, bodies, { headers: verbatim(first?.headers) })
    }
    // The client gives all messages of a batch the same headers.
    return Promise.all(
      messages.map(({ body, headers }) =>
        this.#producer().publish(topic, body, { headers: verbatim(headers) }),
      ),
    )
  }
}

/** Batches that an nsqd with default limits accepts. */
function split(messages: readonly RecordedMessage[]): RecordedMessage[][] {
  const parts: RecordedMessage[][] = []
  let bytes = Infinity
  for (const message of messages) {
    bytes += SIZE_BYTES + message.body.length
    if (bytes > DEFAULT_MAX_BODY_BYTES) {
      parts.push([])
      bytes = 2 * SIZE_BYTES + message.body.length
    }
    parts.at(-1)!.push(message)
  }
  return parts
}

function codeOf(error: unknown): string {
  if (error instanceof ServerError) return error.serverCode
  return error instanceof NsqError || error instanceof ChannelPublishError
    ? error.code
    : String(error)
}

/** Serializes header values here, because the client would not keep the digits of large numbers. */
function verbatim(headers: RecordedMessage['headers']): RecordedMessage['headers'] {
  if (headers === undefined) return undefined
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name, new RawJson(JSON.stringify(value))]),
  )
}
