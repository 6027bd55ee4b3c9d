// Hot with --speed=max: every publish comes by here.

import { ClosedError, NsqError, OutcomeUnknownError, Producer, ServerError } from '@tsq/client'
import { stringifyJson } from '@tsq/daemon/json'
import { RawJson } from '@tsq/protocol'

import type { Account, Tally } from '../account.ts'
import type { RecordedMessage } from '../../record/messages.ts'
import { adviceFor, type ClientOptions } from './reach.ts'

/** Publishes without an answer on one connection. */
const MAX_OPEN = 1_000
const MAX_OPEN_BYTES = 16 * 1024 * 1024
/** Who waits for room gets much at once, so that much is written at once. */
const ENOUGH_ROOM = 0.5
const RETRY_MS = 100
const LARGEST_BODY_BYTES = 0x7fff_0000
/** nsqd's default for `--max-body-size`. */
const DEFAULT_MAX_BODY_BYTES = 5 << 20
const SIZE_BYTES = 4

/** What a replay calls itself in IDENTIFY, so that it knows its own publishes when it hears them. */
export const OWN_CLIENT_ID = `tsq-replay-${process.pid}`

export interface LaneOptions {
  readonly giveUpAfterMs: number
  readonly client?: ClientOptions | undefined
  /** Called when the target will refuse every publish. */
  readonly onFatal: (reason: string) => void
  /** Aborts when nothing may be tried again. */
  readonly signal: AbortSignal
}

/** What is sent together. */
export interface Sending {
  readonly tally: Tally
  readonly topic: string
  readonly messages: readonly RecordedMessage[]
  readonly bytes: number
  readonly delayMs: number | undefined
  /** Lines that fit in an HTTP request may be too large as one MPUB, which adds a size to each. */
  readonly isHttp: boolean
  /** Called when nsqd has taken it. */
  readonly onAcked: (() => void) | undefined
}

/** One connection to a target. What is recorded of one connection goes through one lane, in its order. */
export class Lane {
  readonly target: string
  readonly #producer: Producer
  readonly #account: Account
  readonly #options: LaneOptions
  #open = 0
  #openBytes = 0
  #room: PromiseWithRoom | undefined
  #onIdle: (() => void) | undefined

  constructor(target: string, account: Account, options: LaneOptions) {
    this.target = target
    this.#account = account
    this.#options = options
    this.#producer = new Producer({
      ...options.client,
      nsqd: target,
      clientId: OWN_CLIENT_ID,
      maxMessageBytes: LARGEST_BODY_BYTES,
      maxBodyBytes: LARGEST_BODY_BYTES,
      // Whoever sends waits for room here, so that nothing is refused there.
      maxPendingMessages: Number.MAX_SAFE_INTEGER,
      maxPendingBytes: Number.MAX_SAFE_INTEGER,
      optionalHeaders: true,
      // What is not sent by then counts as given up here, not there.
      queueTimeoutMs: options.giveUpAfterMs + 1,
      closeTimeoutMs: 1_000,
      reconnectMinMs: RETRY_MS,
      reconnectMaxMs: 10 * RETRY_MS,
    })
    // Each publish tells what became of it.
    this.#producer.on('error', () => {})
  }

  /** Resolves when it is connected, or can't be now. */
  async connect(): Promise<void> {
    await this.#producer.connect().catch(() => {})
  }

  /** Undefined when one more publish may be sent; else resolves when that should be asked again. */
  room(): Promise<void> | undefined {
    if (this.#open < MAX_OPEN && this.#openBytes < MAX_OPEN_BYTES) return undefined
    this.#room ??= promiseWithRoom()
    return this.#room.promise
  }

  /** Lets go of who waits for room. */
  wake(): void {
    this.#room?.resolve()
    this.#room = undefined
  }

  /** @param nowMs the time, as far as it matters */
  send(sending: Sending, nowMs: number): void {
    this.#open += 1
    this.#openBytes += sending.bytes
    this.#try(sending, nowMs + this.#options.giveUpAfterMs)
  }

  /** Resolves when everything that was sent is accounted for. */
  async settled(): Promise<void> {
    if (this.#open > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve))
  }

  close(): Promise<void> {
    return this.#producer.close()
  }

  #try(sending: Sending, lastMs: number): void {
    this.#publish(sending).then(
      () => this.#succeed(sending),
      (error: unknown) => this.#fail(sending, lastMs, error),
    )
  }

  #succeed(sending: Sending): void {
    const { tally, messages, onAcked } = sending
    tally.acked += 1
    onAcked?.()
    if (messages[0]?.headers !== undefined && this.#producer.server?.headers === false) {
      this.#account.withoutHeaders += messages.length
    }
    this.#end(sending)
  }

  #fail(sending: Sending, lastMs: number, error: unknown): void {
    const { tally, messages } = sending
    const { signal } = this.#options
    const isOver = signal.aborted || performance.now() >= lastMs
    const mayComeYet = error instanceof NsqError && error.retryable
    if (error instanceof ClosedError || (mayComeYet && isOver)) tally.givenUp += 1
    else if (!mayComeYet) {
      const { message } = error as Error
      this.#account.refuse(tally, codeOf(error), message)
      const advice = adviceFor(error)
      if (advice !== undefined) this.#options.onFatal(`${this.target}: ${message}; ${advice}`)
    } else {
      if (error instanceof OutcomeUnknownError) tally.maybeTwice += messages.length
      setTimeout(() => this.#try(sending, lastMs), RETRY_MS)
      return
    }
    this.#end(sending)
  }

  #end({ bytes }: Sending): void {
    this.#open -= 1
    this.#openBytes -= bytes
    const isRoomy =
      this.#open <= MAX_OPEN * ENOUGH_ROOM && this.#openBytes <= MAX_OPEN_BYTES * ENOUGH_ROOM
    if (isRoomy && this.#room !== undefined) this.wake()
    if (this.#open === 0) this.#onIdle?.()
  }

  #publish({ topic, messages, delayMs, bytes, isHttp }: Sending): Promise<unknown> {
    if (!isHttp || bytes <= DEFAULT_MAX_BODY_BYTES)
      return this.#publishAll(topic, messages, delayMs)
    return Promise.all(split(messages).map((part) => this.#publishAll(topic, part, delayMs)))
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
      return this.#producer.publish(topic, body, options)
    }
    const same = stringifyJson(first?.headers)
    if (messages.every(({ headers }) => stringifyJson(headers) === same)) {
      const bodies = messages.map(({ body }) => body)
      return this.#producer.publishMany(topic, bodies, { headers: verbatim(first?.headers) })
    }
    // The client gives all messages of a batch the same headers.
    return Promise.all(
      messages.map(({ body, headers }) =>
        this.#producer.publish(topic, body, { headers: verbatim(headers) }),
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

interface PromiseWithRoom {
  readonly promise: Promise<void>
  readonly resolve: () => void
}

function promiseWithRoom(): PromiseWithRoom {
  let resolve!: () => void
  const promise = new Promise<void>((done) => (resolve = done))
  return { promise, resolve }
}

function codeOf(error: unknown): string {
  if (error instanceof ServerError) return error.serverCode
  return error instanceof NsqError ? error.code : String(error)
}

/** Serializes header values here, because the client would not keep the digits of large numbers. */
function verbatim(headers: RecordedMessage['headers']): RecordedMessage['headers'] {
  if (headers === undefined) return undefined
  return Object.fromEntries(
    Object.entries(headers).map(([name, value]) => [name, new RawJson(stringifyJson(value))]),
  )
}
