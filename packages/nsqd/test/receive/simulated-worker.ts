// An HTTP consumer and its unreliable network, for the single-node and the cluster simulation.

import type { Random } from '@tsq/testing'
import type { Scheduler } from '@tsq/testing/simulation'

import type { Received, Reply, Socketless } from './socketless.ts'

const WAITS_MS = [0, 1_000, 5_000]
const LATENCIES_MS = [1, 1, 5, 40]
const EXTEND_MS = 1_000
const RETRY_MS = 100
/** The client gives a request up after this time, besides its `wait`. */
const TIMEOUT_MS = 3_000
/** The chance of each fault of the network. */
const FAULT_CHANCE = 0.05

export type Ending = 'finished' | 'failed' | 'postponed'

/** One call of the handler. */
export interface HttpRun {
  readonly message: Received
  /** Whether nsqd has refused a renewal while the handler ran. */
  isLost: boolean
  end(how: Ending): void
}

export interface HttpWorkerOptions {
  readonly time: Scheduler
  readonly random: Random
  readonly topic: string
  readonly channel: string
  readonly leaseMs: number
  readonly max: number
  /** Where the load balancer sends the next request; undefined if nothing listens. */
  readonly choose: () => Socketless | undefined
  readonly onRun: (run: HttpRun) => void
  /** Told of every message in a response, even if that never arrives. */
  readonly onSent?: (message: Received) => void
  /** If set, the network also loses responses with messages, and nsqd does not notice. */
  readonly onLost?: ((message: Received) => void) | undefined
  readonly onViolation: (text: string) => void
}

/**
 * Receives a batch, runs its messages at once, renews their leases, and repeats each request until
 * it succeeds. The network loses, repeats and delays requests with tokens, and loses their responses.
 * It also closes connections while a request waits or its response is written.
 */
export class HttpWorker {
  readonly running = new Set<HttpRun>()
  isStopping = false
  readonly #options: HttpWorkerOptions
  /** The tokens that the next receive finishes. */
  #finished: string[] = []
  #openCount = 0
  #isReceiving = false

  constructor(options: HttpWorkerOptions) {
    this.#options = options
    this.#receive()
    this.#extend()
  }

  get isIdle(): boolean {
    return this.running.size + this.#finished.length + this.#openCount === 0
  }

  #receive(): void {
    const { random, time, topic, channel, max, leaseMs } = this.#options
    if (this.#isReceiving || this.running.size > 0 || (this.isStopping && this.isIdle)) return
    this.#isReceiving = true
    const waitMs = random.pick(WAITS_MS)
    const times = { wait: `${waitMs}ms`, lease: `${leaseMs}ms` }
    const fields = { topic, channel, max, finish: this.#finished, ...times }
    this.#send('/receive', fields, waitMs, (reply) => {
      this.#isReceiving = false
      if (reply !== undefined) this.#finished = []
      for (const message of reply?.messages ?? []) this.#start(message)
      time.after(reply === undefined ? RETRY_MS : 0, () => this.#receive())
    })
  }

  #start(message: Received): void {
    const { random, onRun, onViolation, max } = this.#options
    const tokens = [message.token]
    const end = (how: Ending): void => {
      if (!this.running.delete(run)) return
      const delay = random.pick([undefined, '300ms'])
      if (how === 'failed') this.#repeat('/requeue', { tokens, delay, error: 'failed' })
      else if (how === 'postponed') this.#repeat('/postpone', { tokens, delay })
      else if (this.running.size === 0 && random.chance(0.5)) this.#finished = tokens
      else this.#repeat('/finish', { tokens })
      this.#receive()
    }
    const run: HttpRun = { message, isLost: false, end }
    this.running.add(run)
    if (this.running.size > max) onViolation(`a response has more than ${max} messages`)
    onRun(run)
  }

  #extend(): void {
    const { time, random, leaseMs } = this.#options
    time.after(EXTEND_MS, () => this.#extend())
    const runs = [...this.running]
    if (runs.length === 0) return
    const tokens = runs.map(({ message }) => message.token)
    const lease = random.chance(0.2) ? `${leaseMs + 1_000}ms` : undefined
    this.#send('/extend', { tokens, lease }, 0, (reply) => {
      for (const [i, { outcome }] of (reply?.results ?? []).entries()) {
        if (outcome === 'lost' && this.running.has(runs[i]!)) runs[i]!.isLost = true
      }
    })
  }

  #repeat(path: string, fields: object): void {
    this.#openCount += 1
    const attempt = (): void =>
      this.#send(path, fields, 0, (reply) => {
        if (reply === undefined) this.#options.time.after(RETRY_MS, attempt)
        else this.#openCount -= 1
      })
    attempt()
  }

  /** @param onEnd called once; with undefined unless a response with status 200 has arrived. */
  #send(path: string, fields: object, waitMs: number, onEnd: (reply?: Reply) => void): void {
    const { time, random, choose, onSent, onLost, onViolation } = this.#options
    const isReceive = path === '/receive'
    const isFaulty = (): boolean => random.chance(FAULT_CHANCE)
    let isOpen = true
    let hangUp: (() => void) | undefined
    const end = (reply?: Reply): void => {
      if (!isOpen) return
      isOpen = false
      if (reply === undefined) hangUp?.()
      onEnd(reply)
    }
    const respond = (reply: Reply): void => {
      for (const message of reply.messages) onSent?.(message)
      if (reply.status !== 200 && reply.status !== 503)
        onViolation(`${path} got ${reply.status} ${reply.message}: ${reply.detail}`)
      const hasMessages = reply.messages.length > 0
      if (!isOpen && hasMessages) onViolation('messages were sent to a closed connection')
      if (!isOpen) return
      if (reply.status !== 200) end()
      else if (isFaulty()) {
        reply.onUnsent?.()
        end()
      } else if (hasMessages && onLost !== undefined && random.chance(FAULT_CHANCE)) {
        for (const message of reply.messages) onLost(message)
        end()
      } else {
        // A response that is on its way is not given up.
        isOpen = false
        time.after(random.pick(LATENCIES_MS), () => onEnd(reply))
      }
    }
    time.after(random.pick(LATENCIES_MS), () => {
      const call = isFaulty() ? undefined : choose()?.post(path, fields, end)
      if (call === undefined) return end()
      hangUp = () => call.hangUp()
      call.response.then(respond, (error: Error) => onViolation(error.stack!))
      const isImpatient = isReceive && isFaulty()
      time.after(isImpatient ? random.pick([0, 1, 2, 500]) : waitMs + TIMEOUT_MS, end)
    })
    // A proxy repeats the request, perhaps after the message has been delivered again.
    if (!isReceive && random.chance(4 * FAULT_CHANCE))
      time.after(random.pick([1, 400, 2_000]), () => choose()?.post(path, fields))
  }
}
