// Hot with --speed=max: sends requests to one target, one at a time for each recorded connection.

import type { ConnectionOptions } from 'node:tls'

import { type Header, latencyOf, type ResponseHead } from '../../http/exchange.ts'
import type { Step } from '../correlate/correlator.ts'
import type { Plan } from '../http/planner.ts'
import type { Rewritten } from '../http/rewriter.ts'
import { type HttpTarget, reasonOf, tlsAdviceFor } from '../http/targets.ts'
import { Client, type ResponseHandler } from './client.ts'
import type { Reply } from './reply.ts'
import { StreamEnd } from './stream-end.ts'

const RETRY_MS = 100
const SWEEP_MS = 100
/** Values beyond this part of a stream are read when it ends. */
const MAX_PROGRESS_BYTES = 256 << 10
const EMPTY = Buffer.alloc(0)

export type Result =
  | { readonly kind: 'answered'; readonly reply: Reply }
  /** It was written, so it may have had an effect. */
  | { readonly kind: 'unanswered'; readonly error: string }
  | { readonly kind: 'unsent'; readonly error: string }
  /** It was later than `--late` allows. */
  | { readonly kind: 'dropped' }

/** One request to one target. */
export interface Job {
  readonly plan: Plan
  readonly target: string
  /** Set with `--correlate`. */
  readonly step: Step | undefined
  /** With `--correlate`, the request as it was sent. */
  correlated?: Rewritten
  /** On the clock of `performance.now()`. */
  readonly dueMs: number
  /** The next one of its recorded connection. */
  next: Job | undefined
}

/** Lets other requests use a stream while it is open, as when its first event has an id for them. */
export interface StreamHandlers {
  /** Called with all that it has delivered so far: at its head, at its first data, and then periodically. */
  onProgress(job: Job, reply: Reply): void
  /** Whether a request is unfinished that began while the recorded stream was open. */
  isNeeded(job: Job): boolean
  /** Called when it stays open only for such requests, which must then not wait for it. */
  onOverdue(job: Job): void
}

export interface SenderOptions {
  readonly streams: StreamHandlers
  readonly maxConnections: number
  readonly timeoutMs: number
  /** Whether a response whose recorded latency is above the timeout gets that much longer. */
  readonly extendsTimeout: boolean
  readonly speed: number
  readonly giveUpAfterMs: number
  readonly dropAfterMs: number
  /** How much of each response body to keep; undefined to keep no headers either. */
  readonly keptBytes: number | undefined
  readonly tls: ConnectionOptions
  /** For a job with a step. Whether it must wait for a response, in which case `wake` is called later. */
  readonly delays: (job: Job, wake: () => void) => boolean
  /** For a job with a step that need not wait. Returns the request to send, or why there is none. */
  readonly prepare: (job: Job) => Rewritten | string
  readonly onSent: (lateMs: number) => void
  /** Called once for each job. */
  readonly onResult: (job: Job, result: Result) => void
  /** Called when no request can reach the target. */
  readonly onFatal: (reason: string) => void
}

export class Sender {
  readonly #target: HttpTarget
  readonly #options: SenderOptions
  readonly #clients: Client[] = []
  /** A stack, so that few sockets are kept in use. */
  readonly #idle: Client[] = []
  /** The last job of each recorded connection that has unfinished ones. */
  readonly #tails = new Map<number, Job>()
  /** Jobs whose turn it is, but that have no client yet. */
  readonly #ready = new Set<Job>()
  readonly #attempts = new Set<Attempt>()
  readonly #sweeper = setInterval(() => this.#sweep(), SWEEP_MS)
  #isStopped = false
  #hasAnswered = false
  #answeredMs = 0

  constructor(target: HttpTarget, options: SenderOptions) {
    this.#target = target
    this.#options = options
  }

  send(job: Job): void {
    const { number } = job.plan.exchange.connection
    const tail = this.#tails.get(number)
    this.#tails.set(number, job)
    if (tail !== undefined) {
      tail.next = job
      return
    }
    this.#admit(job)
  }

  /** For a job whose turn it is on its connection. */
  #admit(job: Job): void {
    const client = this.#idle.pop() ?? this.#newClient()
    if (client === undefined) this.#ready.add(job)
    else this.#start(job, client)
  }

  /** Sends nothing more. The waiting jobs end as unsent. */
  stop(): void {
    this.#isStopped = true
  }

  /** Abandons outstanding responses. */
  close(): void {
    this.stop()
    clearInterval(this.#sweeper)
    for (const client of this.#clients) client.abort(new Error('interrupted'))
  }

  #newClient(): Client | undefined {
    if (this.#clients.length >= this.#options.maxConnections) return undefined
    const client = new Client(this.#target, this.#options.tls)
    this.#clients.push(client)
    return client
  }

  /** Gives the client the first job from here on that is still to be sent. */
  #start(first: Job | undefined, client: Client): void {
    const { dropAfterMs } = this.#options
    for (let job = first; job !== undefined;) {
      const nowMs = performance.now()
      if (this.#isStopped) job = this.#finish(job, { kind: 'unsent', error: 'the replay stopped' })
      else if (nowMs - job.dueMs > dropAfterMs) job = this.#finish(job, { kind: 'dropped' })
      else if (job.step !== undefined && this.#isDelayed(job)) job = this.#takeReady()
      else {
        const request = job.step === undefined ? job.plan.request : this.#options.prepare(job)
        if (typeof request === 'string') job = this.#finish(job, { kind: 'unsent', error: request })
        else {
          this.#dispatch(job, request, client, nowMs + this.#options.giveUpAfterMs)
          return
        }
      }
    }
    this.#idle.push(client)
  }

  /** A job that waits holds no client, because the one that it waits for may need it. */
  #isDelayed(job: Job): boolean {
    return this.#options.delays(job, () => this.#admit(job))
  }

  #dispatch(job: Job, request: Rewritten, client: Client, giveUpAtMs: number): void {
    const attempt: Attempt = new Attempt(job, client, this.#options, (result, error) => {
      this.#attempts.delete(attempt)
      this.#hasAnswered = true
      if (result.kind === 'unsent' && this.#mayRetry(error!, giveUpAtMs))
        setTimeout(() => this.#retry(job, request, client, giveUpAtMs), RETRY_MS)
      else this.#start(this.#finish(job, result), client)
    })
    this.#attempts.add(attempt)
    client.send(request, attempt)
  }

  #retry(job: Job, request: Rewritten, client: Client, giveUpAtMs: number): void {
    const isLate = performance.now() - job.dueMs > this.#options.dropAfterMs
    if (this.#isStopped || isLate) this.#start(job, client)
    else this.#dispatch(job, request, client, giveUpAtMs)
  }

  /** For a request of which nothing was written. */
  #mayRetry(error: NodeJS.ErrnoException, giveUpAtMs: number): boolean {
    if (this.#isStopped) return false
    const advice = tlsAdviceFor(error)
    if (advice === undefined && performance.now() < giveUpAtMs) return true
    const problem = `cannot connect to ${this.#target.address}: ${reasonOf(error)}`
    this.#options.onFatal(`${problem}; ${advice ?? 'see --give-up-after'}`)
    return false
  }

  /** Returns the job that gets its client. Connections take turns if there are more of them than clients. */
  #finish(job: Job, result: Result): Job | undefined {
    const { next } = job
    if (next === undefined) this.#tails.delete(job.plan.exchange.connection.number)
    this.#options.onResult(job, result)
    if (this.#ready.size === 0) return next
    if (next !== undefined) this.#ready.add(next)
    return this.#takeReady()
  }

  #takeReady(): Job | undefined {
    const [first] = this.#ready
    if (first !== undefined) this.#ready.delete(first)
    return first
  }

  #sweep(): void {
    const nowMs = performance.now()
    if (this.#hasAnswered) this.#answeredMs = nowMs
    this.#hasAnswered = false
    for (const attempt of this.#attempts)
      attempt.checkTime(nowMs, nowMs - this.#answeredMs, this.#ready.size > 0)
  }
}

/** Collects the response to one request, and limits its time. */
class Attempt implements ResponseHandler {
  readonly #client: Client
  readonly #job: Job
  readonly #options: SenderOptions
  readonly #onEnd: (result: Result, error?: Error) => void
  #writtenMs = Infinity
  #status = 0
  #headers: readonly Header[] = []
  readonly #chunks: Buffer[] = []
  #bytes = 0
  #keptBytes = 0
  #headMs = 0
  /** Set for a stream, from its head on. */
  #streamEnd: StreamEnd | undefined
  #reportedBytes = 0
  #isOverdue = false
  #isLeft = false

  constructor(
    job: Job,
    client: Client,
    options: SenderOptions,
    onEnd: (result: Result, error?: Error) => void,
  ) {
    this.#job = job
    this.#client = client
    this.#options = options
    this.#onEnd = onEnd
  }

  /**
   * @param quietMs since the target answered any request
   * @param isCrowded whether other jobs wait for a client
   */
  checkTime(nowMs: number, quietMs: number, isCrowded: boolean): void {
    const { timeoutMs, extendsTimeout } = this.#options
    if (this.#streamEnd !== undefined) {
      this.#checkStream(this.#streamEnd, nowMs - this.#headMs, quietMs, isCrowded)
      return
    }
    if (nowMs - this.#writtenMs <= timeoutMs) return
    const recordedMs = latencyOf(this.#job.plan.exchange) / 1_000
    if (
      extendsTimeout &&
      recordedMs > timeoutMs &&
      nowMs - this.#writtenMs <= timeoutMs + recordedMs
    )
      return
    this.#client.abort(new Error('no whole response in --timeout'))
  }

  #checkStream(end: StreamEnd, openMs: number, quietMs: number, isCrowded: boolean): void {
    const { streams, timeoutMs } = this.#options
    if (this.#bytes > this.#reportedBytes) this.#reportProgress()
    if (!end.isDue(openMs, quietMs, timeoutMs)) return
    if (!isCrowded && this.#job.next === undefined && streams.isNeeded(this.#job)) {
      if (!this.#isOverdue) streams.onOverdue(this.#job)
      this.#isOverdue = true
      end.extend(openMs)
    } else if (!end.isExtended(openMs)) {
      this.#isLeft = true
      this.#client.abort(new Error('the recorded stream ended here'))
    }
  }

  #reportProgress(): void {
    if (this.#reportedBytes > MAX_PROGRESS_BYTES) return
    this.#reportedBytes = this.#bytes
    this.#options.streams.onProgress(this.#job, this.#answered(false).reply)
  }

  onWrite(): void {
    this.#writtenMs = performance.now()
    this.#options.onSent(this.#writtenMs - this.#job.dueMs)
  }

  onHead({ status, headers }: ResponseHead): void {
    this.#status = status
    const { exchange } = this.#job.plan
    const { keptBytes, speed } = this.#options
    if (status === exchange.response?.status) this.#streamEnd = StreamEnd.of(exchange, speed)
    if (this.#streamEnd !== undefined) this.#headMs = performance.now()
    if (keptBytes === undefined) return
    // The recording may have been made with a larger --max-body.
    this.#keptBytes = Math.max(keptBytes, 2 * (exchange.response?.body.length ?? 0))
    this.#headers = headers
    if (this.#streamEnd !== undefined) this.#reportProgress()
  }

  onData(chunk: Buffer): void {
    // Periodic events would otherwise be counted by how long the replay takes.
    if (this.#isOverdue && this.#streamEnd!.isComplete) return
    this.#bytes += chunk.length
    if (this.#bytes <= this.#keptBytes) this.#chunks.push(chunk)
    if (this.#streamEnd === undefined) return
    this.#streamEnd.add(chunk)
    if (this.#reportedBytes === 0) this.#reportProgress()
  }

  onEnd(error?: Error): void {
    const flaw = this.#job.plan.exchange.response?.flaw
    if (error === undefined) this.#onEnd(this.#answered(this.#bytes <= this.#keptBytes))
    // The recorded response did not end either, as with an event stream.
    else if (this.#status !== 0 && (this.#isLeft || flaw === 'partial' || flaw === 'aborted'))
      this.#onEnd(this.#answered(false), error)
    else {
      const kind = this.#writtenMs === Infinity ? 'unsent' : 'unanswered'
      this.#onEnd({ kind, error: reasonOf(error) }, error)
    }
  }

  #answered(isWhole: boolean): Extract<Result, { kind: 'answered' }> {
    const latencyUs = (performance.now() - this.#writtenMs) * 1_000
    const body = this.#chunks.length === 0 ? EMPTY : Buffer.concat(this.#chunks)
    const reply = { status: this.#status, headers: this.#headers, body, isWhole, latencyUs }
    return { kind: 'answered', reply }
  }
}
