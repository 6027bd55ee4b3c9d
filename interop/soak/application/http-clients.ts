// Publishers and consumers that use nsqd's HTTP routes directly, because a library does not show
// when nsqd has confirmed a finish. Each machine has a pair for the local topic, and a pair for a
// partitioned topic.
//
// No request is repeated. A body is therefore stored at most once, and a second delivery of it
// cannot come from a second publish.

import { setTimeout as sleep } from 'node:timers/promises'

import type { Random } from '@tsq/testing'

import type { Machine, Site } from '../../partitions/limping/site/site.ts'
import type { Interval } from '../../partitions/limping/verdict/pauses.ts'
import { logTo } from '../log.ts'
import {
  type FailedRequest,
  type HttpMessage,
  LOCAL_TOPIC,
  PARTITIONED_TOPIC,
} from '../verdict/record.ts'

export const HTTP_TOPICS = [LOCAL_TOPIC, PARTITIONED_TOPIC] as const
export const HTTP_CHANNEL = 'readers'

/** Shorter than the second between two checkpoints, so that a fault finds confirmations that no periodic checkpoint has saved. */
const PUBLISH_INTERVAL_MS = 500
const RETRY_MS = 500
const DELAY_MS = 10_000
const LEASE_MS = 15_000
const WAIT_MS = 2_000
const BATCH = 10

/** The route of one publisher and one consumer. */
interface Target {
  readonly topic: string
  readonly machine: Machine
}

interface Reply extends Interval {
  readonly text: string
}

interface Received {
  readonly messages: readonly { token: string; body: string }[]
}

export class HttpClients {
  /** Those of one publisher are in the order of their publishes. */
  readonly messages: HttpMessage[] = []
  readonly failures: FailedRequest[] = []
  readonly #site: Site
  readonly #randomFor: (purpose: string) => Random
  readonly #targets: Target[] = []
  readonly #byId = new Map<string, HttpMessage>()
  readonly #stopping = new AbortController()

  constructor(site: Site, randomFor: (purpose: string) => Random) {
    this.#site = site
    this.#randomFor = randomFor
  }

  start(machine: Machine): void {
    for (const topic of HTTP_TOPICS) {
      const target = { topic, machine }
      this.#targets.push(target)
      void this.#keepPublishing(target)
      void this.#keepConsuming(target)
    }
  }

  /** Whether every publisher has sent a message since then, whose finish nsqd has confirmed. */
  flowSince(sinceMs: number): boolean {
    const finished = this.messages.filter(
      ({ sentMs, deliveries }) =>
        sentMs > sinceMs && deliveries.some(({ finish }) => finish !== undefined),
    )
    return this.#targets.every(({ topic, machine }) =>
      finished.some((one) => one.topic === topic && one.machine === machine.number),
    )
  }

  /** Stops publishing, and waits until a message whose finish or cancellation was undone has had time to return. */
  async drain(): Promise<void> {
    this.#stopping.abort()
    await sleep(Math.max(DELAY_MS, LEASE_MS) + WAIT_MS)
  }

  async #keepPublishing(target: Target): Promise<void> {
    const { topic, machine } = target
    const random = this.#randomFor(`${topic} on ${machine.number}`)
    for (; !this.#stopping.signal.aborted; await sleep(PUBLISH_INTERVAL_MS)) {
      const id = `${topic}-${this.messages.length}`
      const delayMs = random.chance(0.4) ? DELAY_MS : 0
      const cancels = delayMs > 0 && random.chance(0.8)
      const message: HttpMessage = {
        id,
        topic,
        machine: machine.number,
        sentMs: performance.now(),
        delayMs,
        deliveries: [],
      }
      this.messages.push(message)
      this.#byId.set(id, message)
      const query = `topic=${topic}&id=${id}&answer=id${delayMs > 0 ? `&defer=${delayMs}` : ''}`
      const reply = await this.#post(target, `/pub?${query}`, id)
      if (reply === undefined) continue
      message.acknowledgedMs = reply.endMs
      // nsqd confirms a cancellation with its next checkpoint, which can take a second.
      if (cancels) void this.#cancel(target, message, reply.text)
    }
  }

  /** Cancels by message id on the local topic, and by publish id on the partitioned one. */
  async #cancel(target: Target, message: HttpMessage, messageId: string): Promise<void> {
    const { topic, id } = message
    const subject = topic === LOCAL_TOPIC ? `id=${messageId}` : `publish_id=${id}&cluster=true`
    message.mayBeCancelled = true
    const reply = await this.#post(target, `/message/cancel?topic=${topic}&${subject}`)
    if (reply === undefined) return
    const { cancelled } = JSON.parse(reply.text) as { cancelled: readonly string[] }
    if (cancelled.includes(HTTP_CHANNEL)) message.cancellation = intervalOf(reply)
    else {
      message.mayBeCancelled = false
      this.#fail(target, reply.startMs, `the cancellation of ${id} has got ${reply.text}`)
    }
  }

  async #keepConsuming(target: Target): Promise<void> {
    const { topic, machine } = target
    const query = `topic=${topic}&channel=${HTTP_CHANNEL}&max=${BATCH}&wait=${WAIT_MS}ms&lease=${LEASE_MS}ms`
    for (;;) {
      const reply = await this.#post(target, `/receive?${query}`)
      if (reply === undefined) {
        await sleep(RETRY_MS)
        continue
      }
      const { messages } = JSON.parse(reply.text) as Received
      if (messages.length === 0) continue
      const deliveries = messages.map(({ body }, position) => {
        const message = this.#byId.get(body)
        if (message?.topic !== topic) throw new Error(`${topic} has delivered ${body}`)
        const count = message.deliveries.push({
          ...intervalOf(reply),
          machine: machine.number,
          position,
        })
        return message.deliveries[count - 1]!
      })
      const tokens = messages.map(({ token }) => token)
      const finished = await this.#post(target, '/finish', JSON.stringify({ tokens }))
      if (finished === undefined) continue
      const { results } = JSON.parse(finished.text) as { results: readonly { outcome: string }[] }
      for (const [i, { outcome }] of results.entries()) {
        if (outcome === 'ok') deliveries[i]!.finish = intervalOf(finished)
        else this.#fail(target, finished.startMs, `a finish has had the outcome ${outcome}`)
      }
    }
  }

  /** Returns undefined, and records the failure, unless the status is 200. */
  async #post(target: Target, path: string, body?: string): Promise<Reply | undefined> {
    const startMs = performance.now()
    const { status, text } = await this.#site
      .request(target.machine, 'POST', path, body)
      .catch(({ message }: Error) => ({ status: 'no response', text: message }))
    if (status === 200) return { startMs, endMs: performance.now(), text }
    this.#fail(target, startMs, `${path} has got ${status}: ${text}`)
    return undefined
  }

  #fail({ topic, machine }: Target, startMs: number, text: string): void {
    logTo('http-clients', `machine ${machine.number}: ${text}`)
    this.failures.push({ topic, machine: machine.number, startMs, endMs: performance.now(), text })
  }
}

function intervalOf({ startMs, endMs }: Interval): Interval {
  return { startMs, endMs }
}
