// One random scenario: handlers run for longer than the message timeout while shards move. Workers
// with leases, plain consumers that touch their messages, and instant handlers each have a channel.
//
// With planned events only, every message runs once, in its key's order and as its first attempt, and
// the instant handlers never wait. With faults too, nothing is lost or skipped.

import type { ChannelName } from '@tsq/protocol'

import { ACTIONS } from '../actions/index.ts'
import { Producer, subscribeEverywhere, TOPIC } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'
import type { Message } from '../history.ts'
import { MSG_TIMEOUT_MS, type SimulatedNode } from '../node.ts'
import { subscribeAtOneAddress } from '../remote/subscriptions.ts'
import { Worker } from './worker.ts'

const [LEASED, PLAIN, INSTANT] = ['leased', 'plain', 'instant'] as const
const EVENT_COUNT = 3
const FAULTS = ['kill', 'stall', 'isolate', 'elect', 'resetDirect']
/** A plain handler must fit in the grace period of a shutdown. */
const LONG_MS = { [LEASED]: 25_000, [PLAIN]: 12_000 }
const MAX_PAUSE_MS = 2_000
const RECOVERY_MS = 180_000

type Event = (stage: Stage, node: SimulatedNode) => Promise<void>

const restart: Event = async ({ cluster }, node) => {
  await cluster.timeline.wait(node.stop())
  const next = cluster.restart(node)
  await cluster.timeline.until(() => next.isListening, 10_000)
}

const PLANNED: Readonly<Record<string, Event>> = {
  restart,
  async drain(stage, node) {
    const { coordinator, broker } = node
    broker.isDraining = true
    const isDrained = () => coordinator.shards.led.size + coordinator.movedCount === 0
    await stage.cluster.timeline.until(isDrained, 60_000)
    await restart(stage, node)
  },
  /** The shards move, and the node stays. So they may come back to it in a later event. */
  async stepAside({ cluster }, { coordinator: { shards } }) {
    const { standsDown } = shards
    shards.standsDown = () => true
    await cluster.timeline.until(() => shards.led.size === 0, 30_000)
    shards.standsDown = standsDown
  },
}

class Stage {
  readonly cluster: SimulatedCluster
  readonly workers: Worker[] = []
  /** Handlers that begin before this time may be long. */
  longUntilMs = Infinity
  readonly #isPlanned: boolean
  /** Both by channel and key. */
  readonly #running = new Set<string>()
  readonly #lastRun = new Map<string, Message>()
  /** When each message was first seen to be acknowledged, and not handled by the instant handlers. */
  readonly #waitingSince = new Map<Message, number>()

  constructor(cluster: SimulatedCluster, isPlanned: boolean) {
    this.cluster = cluster
    this.#isPlanned = isPlanned
    for (const holder of [1, 2]) this.workers.push(this.#addWorker(holder))
    this.#consumePlain()
    subscribeEverywhere(cluster, `${TOPIC} ${INSTANT}`, (_, send) => ({
      onMessage: (id, body, attempts) => {
        this.#begin(INSTANT, id, body, attempts)(true)
        send(`FIN ${id}\n`)
      },
    }))
    if (isPlanned) this.#watchPauses()
  }

  #expect(holds: boolean, violation: string): void {
    if (this.#isPlanned && !holds) this.cluster.history.violations.push(violation)
  }

  /** Returns the function that ends the handler. */
  #begin(channel: string, id: string, body: string, attempts: number) {
    const { history } = this.cluster
    const message = history.delivered(channel, id, body)
    const key = `${message.key} on ${channel}`
    const what = `${message.number} (${key})`
    this.#expect(this.#lastRun.get(key) !== message, `ran twice: ${what}`)
    this.#expect(!this.#running.has(key), `overlapping handlers: ${what}`)
    this.#expect(attempts === 1, `attempt ${attempts}: ${what}`)
    this.#lastRun.set(key, message)
    this.#running.add(key)
    return (isSettled: boolean): void => {
      this.#running.delete(key)
      this.#expect(isSettled, `lease lost: ${what}`)
      if (isSettled) history.settled(channel, message)
    }
  }

  #handlerMs(channel: keyof typeof LONG_MS): number {
    const { random, timeline } = this.cluster
    const isLong = timeline.now < this.longUntilMs && random.chance(0.1)
    return isLong ? random.between(1_000, LONG_MS[channel]) : random.pick([1, 20, 100])
  }

  #addWorker(holder: number): Worker {
    const { cluster } = this
    const { random, timeline } = cluster
    const ready = random.pick([1, 3, 20])
    const worker: Worker = new Worker(timeline, {
      holder,
      ready,
      channel: LEASED,
      choose: () => (cluster.listening.length > 0 ? random.pick(cluster.listening) : undefined),
      onRun: (run) => {
        const end = this.#begin(LEASED, run.id, run.body, run.attempts)
        this.#expect(worker.running.size <= ready, `RDY exceeded: ${run.id}`)
        timeline.after(this.#handlerMs(LEASED), () => {
          end(!run.isLost)
          run.respond('FIN')
        })
      },
    })
    return worker
  }

  #consumePlain(): void {
    const { cluster } = this
    const { random, timeline } = cluster
    const subscribe = random.pick([subscribeEverywhere, subscribeAtOneAddress])
    subscribe(cluster, `${TOPIC} ${PLAIN}`, (_, send) => ({
      onError: (text) => this.#expect(false, text),
      onMessage: (id, body, attempts) => {
        const end = this.#begin(PLAIN, id, body, attempts)
        const ms = this.#handlerMs(PLAIN)
        const touchMs = MSG_TIMEOUT_MS / 2
        for (let at = touchMs; at < ms; at += touchMs)
          timeline.after(at, () => send(`TOUCH ${id}\n`))
        timeline.after(ms, () => {
          end(true)
          send(`FIN ${id}\n`)
        })
      },
    }))
  }

  #watchPauses(): void {
    const { history, timeline } = this.cluster
    timeline.after(250, () => this.#watchPauses())
    const acked = history.messages.filter(({ ackedAt }) => ackedAt < Infinity)
    for (const message of history.unsettled(INSTANT, acked)) {
      const sinceMs = this.#waitingSince.get(message) ?? timeline.now
      this.#waitingSince.set(message, sinceMs)
      this.#expect(timeline.now - sinceMs < MAX_PAUSE_MS, `paused: ${message.number} on ${INSTANT}`)
    }
  }

  /** Loses what is in transit for a moment, and then the connection. */
  dropConnection(afterMs: number): void {
    const { random, timeline } = this.cluster
    const worker = random.pick(this.workers)
    timeline.after(afterMs, () => (worker.isDeaf = true))
    timeline.after(afterMs + random.pick([0, 50, 400]), () => worker.disconnect())
  }
}

/** @param isPlanned false adds crashes and network faults. */
export async function runLeases(
  seed: number,
  isPlanned: boolean,
): Promise<{ violations: readonly string[]; acked: number }> {
  const cluster = await SimulatedCluster.start(seed, 3, seed % 3 === 0 ? 0 : 1)
  const { random, timeline, history } = cluster
  const values = { order_by: 'json:/key', dedupe_by: 'json:/id', dedupe_count: 10_000 }
  await cluster.change({ kind: 'set', values: { ...values, partitions: random.between(1, 4) } })
  for (const channel of [LEASED, PLAIN, INSTANT]) {
    await cluster.change({ kind: 'create', channel: channel as ChannelName })
    history.subscribed(channel)
  }
  const stage = new Stage(cluster, isPlanned)
  const producers = ['a', 'b'].map((name) => new Producer(cluster, name, true))

  for (let i = 0; i < EVENT_COUNT && history.violations.length === 0; i++) {
    await timeline.pass(random.pick([3_000, 5_000]))
    const running = cluster.listening.filter(({ isStopping }) => !isStopping)
    const leaders = running.filter(({ replication }) => replication.coordinator?.shards.led.size)
    if (leaders.length === 0) continue
    const node = random.pick(random.chance(0.8) ? leaders : running)
    const isFault = !isPlanned && random.chance(0.6)
    const name = random.pick(
      isPlanned ? Object.keys(PLANNED) : isFault ? FAULTS : ['stop', 'drain'],
    )
    if (process.env['TSQ_TRACE']) console.log(Math.round(timeline.now), name, node.name)
    if (random.chance(0.7)) stage.dropConnection(random.below(1_000))
    if (isPlanned) await PLANNED[name]!(stage, node)
    else ACTIONS[name]!(cluster, node, random.pick([1_000, 5_500, 9_000]))
  }

  await timeline.pass(3_000)
  stage.longUntilMs = 0
  for (const producer of producers) producer.isSending = false
  const missing = () => history.missing('')
  const isDone = () => producers.every((one) => one.isDone) && missing().length === 0
  if (!(await timeline.until(() => history.violations.length > 0 || isDone(), RECOVERY_MS)))
    history.violations.push(`lost: ${missing().slice(0, 5).join(', ')}`)
  // A lost response would show now, as a second run.
  await timeline.pass(MSG_TIMEOUT_MS + 2_000)
  const acked = history.messages.filter(({ ackedAt }) => ackedAt < Infinity).length
  return { violations: history.violations, acked }
}
