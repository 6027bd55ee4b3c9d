// The same cluster with every node in its own network namespace, while connections between them are cut.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'

import { type DaemonProcess, NsqdProcess, startDaemon } from '@tsq/testing'
import type { Network, NetworkNode } from '@tsq/testing/cluster'

import { DeliveryLog } from './delivery-log.ts'
import { timeUntil } from './time-until.ts'
import { WorkerProcess } from './worker-process.ts'

const TOPIC = 'orders'
const LATE_TOPIC = 'late'
const CHANNEL = 'billing'
const NSQD = 3
const NSQLOOKUPD = 2
const LIMIT_MS = 60_000
/** The shortest interval that nsqd accepts. */
const MIN_HEARTBEAT_MS = 1_000
/** The duration of a cut, in heartbeats. */
const HEARTBEATS_A_CUT = 10
const POLL_MS = 1_000
const DELAY_MS = 50
/** nsqd disconnects a silent consumer after two heartbeat intervals, counted from a heartbeat that it sent. */
const HEARTBEATS_TO_NOTICE = 4
const BUSY_MS = 2_000
const MIN_HELD = 5
/** nsqlookupd's keep-alive probes begin after 15 s and end after 10 more. */
const KEEP_ALIVE_MS = 40_000

export interface CutOptions {
  readonly network: Network
  readonly cutMs: number
  readonly perSecond: number
  /** Also wait until both nsqlookupd have noticed a half-open connection; that takes half a minute. */
  readonly waitsForKeepAlive: boolean
  readonly note: (text: string) => void
}

interface Consumer {
  readonly name: string
  readonly node: NetworkNode
  readonly worker: WorkerProcess
}

interface Broker {
  readonly node: NetworkNode
  readonly daemon: DaemonProcess
  /** Publishes to it from its own machine. */
  readonly worker: WorkerProcess
}

class CutRun {
  readonly #options: CutOptions
  readonly #heartbeatMs: number
  readonly #noticeLimitMs: number
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'tsq-cut-'))
  readonly #log = new DeliveryLog([CHANNEL])
  readonly #startMs = performance.now()
  readonly #lookupds: { node: NetworkNode; daemon: DaemonProcess }[] = []
  readonly #brokers: Broker[] = []
  readonly #consumers: Consumer[] = []

  constructor(options: CutOptions) {
    this.#options = options
    this.#heartbeatMs = Math.max(MIN_HEARTBEAT_MS, options.cutMs / HEARTBEATS_A_CUT)
    this.#noticeLimitMs = HEARTBEATS_TO_NOTICE * this.#heartbeatMs + BUSY_MS
  }

  async run(): Promise<void> {
    try {
      await this.#startDaemons()
      this.#startLoad()
      const connectedMs = await timeUntil(`both consumers have every nsqd`, LIMIT_MS, () =>
        this.#consumers.every(({ worker }) => worker.connections === NSQD),
      )
      this.#note(`both consumers have every nsqd after ${connectedMs} ms`)
      await this.#cut()
      await this.#halfOpen()
      await this.#finish()
    } catch (error) {
      const logs = this.#daemons.map(({ name, output }) => `--- ${name}\n${output}`)
      throw new Error(`${(error as Error).message}\n${logs.join('\n')}`, { cause: error })
    } finally {
      await this.#stop()
    }
  }

  #note(text: string): void {
    const seconds = ((performance.now() - this.#startMs) / 1_000).toFixed(1)
    this.#options.note(`${seconds} s: ${text}`)
  }

  // ---- The cluster ------------------------------------------------------------------------------

  async #startDaemons(): Promise<void> {
    const { network } = this.#options
    for (let i = 1; i <= NSQLOOKUPD; i++) {
      const name = `nsqlookupd-${i}`
      const node = network.add(name)
      this.#lookupds.push({
        node,
        daemon: await startDaemon('nsqlookupd', { name, location: node }),
      })
    }
    const lookupds = this.#lookupds.map(
      ({ daemon }) => `--lookupd-tcp-address=${daemon.tcpAddress}`,
    )
    for (let i = 1; i <= NSQD; i++) {
      const name = `nsqd-${i}`
      const dataPath = path.join(this.#folder, name)
      const node = network.add(name)
      const flags = [`--node-id=${i}`, ...lookupds]
      const daemon = await NsqdProcess.start({
        dataPath,
        keepsPorts: true,
        name,
        location: node,
        flags,
      })
      const worker = new WorkerProcess(node, (report) => {
        if (report.kind === 'acked') for (const body of report.bodies) this.#log.ack(body)
      })
      await post(worker, `http://${daemon.httpAddress}/topic/create?topic=${TOPIC}`)
      const channel = `topic=${TOPIC}&channel=${CHANNEL}`
      await post(worker, `http://${daemon.httpAddress}/channel/create?${channel}`)
      this.#brokers.push({ node, daemon, worker })
    }
  }

  #startLoad(): void {
    const { perSecond, network } = this.#options
    for (const { daemon, worker } of this.#brokers) {
      const { tcpAddress: nsqd, name } = daemon
      worker.send({ kind: 'publish', job: { nsqd, topic: TOPIC, name, perSecond } })
    }
    for (const name of ['app-a', 'app-b']) {
      const node = network.add(name)
      const worker = new WorkerProcess(node, (report) => {
        if (report.kind !== 'delivered') return
        for (const delivery of report.deliveries) this.#log.deliver(CHANNEL, name, delivery)
      })
      const job = {
        lookupd: this.#lookupds.map(({ daemon }) => daemon.httpAddress),
        topic: TOPIC,
        channel: CHANNEL,
        maxInFlight: 60,
        heartbeatMs: this.#heartbeatMs,
        pollMs: POLL_MS,
      }
      worker.send({ kind: 'consume', job })
      this.#consumers.push({ name, node, worker })
    }
    const [, appB] = this.#consumers
    const whyNot = network.delay(appB!.node, DELAY_MS)
    this.#note(whyNot ?? `everything to app-b takes ${DELAY_MS} ms longer`)
  }

  get #daemons(): DaemonProcess[] {
    return [...this.#brokers, ...this.#lookupds].map(({ daemon }) => daemon)
  }

  /** Whether a consumer has received a message published on a node since then. */
  #hasDeliveryFrom(consumer: Consumer, nsqd: string, sinceMs: number): boolean {
    return this.#log.since(consumer.name, sinceMs).some(({ body }) => body.startsWith(`${nsqd}:`))
  }

  async #listed(topic: string): Promise<number[]> {
    const { worker } = this.#consumers[1]!
    const counts: number[] = []
    for (const { daemon } of this.#lookupds) {
      const { status, text } = await worker.request(
        `http://${daemon.httpAddress}/lookup?topic=${topic}`,
      )
      const response = status === 200 ? (JSON.parse(text) as { producers: unknown[] }) : undefined
      counts.push(response?.producers.length ?? 0)
    }
    return counts
  }

  // ---- What happens to it -----------------------------------------------------------------------

  /** nsqd-1 is cut off from both nsqlookupd, and app-a from nsqd-2 while it has messages in flight. */
  async #cut(): Promise<void> {
    const { network, cutMs } = this.#options
    const [first, second] = this.#brokers as [Broker, Broker]
    const [appA, appB] = this.#consumers as [Consumer, Consumer]
    const heldFrom = Date.now()
    appA.worker.send({ kind: 'hold' })
    const heldBodies = (): string[] =>
      this.#log
        .since(appA.name, heldFrom)
        .filter(({ isHeld, body }) => isHeld && body.startsWith(`${second.daemon.name}:`))
        .map(({ body }) => body)
    await timeUntil(
      'app-a has messages of nsqd-2 in hand',
      LIMIT_MS,
      () => heldBodies().length >= MIN_HELD,
    )

    const cutAt = Date.now()
    network.cut(appA.node, second.node)
    for (const { node } of this.#lookupds) network.cut(first.node, node)
    this.#note(`cut for ${cutMs} ms, heartbeats every ${this.#heartbeatMs} ms`)
    const held = heldBodies()
    // These FINs are lost.
    appA.worker.send({ kind: 'release' })
    await post(first.worker, `http://${first.daemon.httpAddress}/topic/create?topic=${LATE_TOPIC}`)

    const redeliveredMs = await timeUntil(
      'app-b has what app-a had in hand',
      this.#noticeLimitMs,
      () => {
        const again = this.#log.since(appB.name, cutAt)
        return held.every((wanted) =>
          again.some(({ body, attempts }) => body === wanted && attempts > 1),
        )
      },
    )
    this.#note(`app-b had the ${held.length} messages app-a had in hand after ${redeliveredMs} ms`)
    const afterwards = Date.now()
    await timeUntil('the rest goes on', LIMIT_MS, () =>
      this.#consumers.every((consumer) => this.#hasDeliveryFrom(consumer, 'nsqd-1', afterwards)),
    )
    const lookedUp = await this.#listed(LATE_TOPIC)
    if (lookedUp.some((count) => count > 0)) throw new Error('nsqd-1 was not cut off')
    await pause(Math.max(0, cutAt + cutMs - Date.now()))
    const isCutOff = (): boolean => appA.worker.connections === NSQD - 1
    await timeUntil('app-a has every nsqd but nsqd-2', this.#noticeLimitMs, isCutOff)

    const healedAt = Date.now()
    network.heal(appA.node, second.node)
    for (const { node } of this.#lookupds) network.heal(first.node, node)
    const backMs = await timeUntil('app-a has nsqd-2 again', LIMIT_MS, () =>
      this.#hasDeliveryFrom(appA, 'nsqd-2', healedAt),
    )
    const listedMs = await timeUntil(
      'both nsqlookupd know the topic made meanwhile',
      LIMIT_MS,
      async () => (await this.#listed(LATE_TOPIC)).every((count) => count === 1),
    )
    this.#note(
      `healed: app-a had nsqd-2 again after ${backMs} ms, nsqd-1 was registered after ${backMs + listedMs} ms`,
    )
  }

  /** nsqd-3 is killed while it is cut off, so connections to it stay half open. */
  async #halfOpen(): Promise<void> {
    const { network, waitsForKeepAlive } = this.#options
    const third = this.#brokers[2]!
    const others = [...this.#consumers, ...this.#lookupds].map(({ node }) => node)
    for (const node of others) network.cut(third.node, node)
    await third.daemon.end('SIGKILL')
    const noticedMs = await timeUntil('consumers give nsqd-3 up', this.#noticeLimitMs, () =>
      this.#consumers.every(({ worker }) => worker.connections === NSQD - 1),
    )
    this.#note(`half open: consumers gave nsqd-3 up after ${noticedMs} ms`)
    if (waitsForKeepAlive) {
      const forgottenMs = await timeUntil('nsqlookupd forgets nsqd-3', KEEP_ALIVE_MS, async () =>
        (await this.#listed(TOPIC)).every((count) => count === NSQD - 1),
      )
      this.#note(`half open: both nsqlookupd forgot nsqd-3 after ${noticedMs + forgottenMs} ms`)
    }
    for (const node of others) network.heal(third.node, node)
    await third.daemon.restart()
    const startedAt = Date.now()
    const backMs = await timeUntil('consumers have nsqd-3 again', LIMIT_MS, () =>
      this.#consumers.every((consumer) => this.#hasDeliveryFrom(consumer, 'nsqd-3', startedAt)),
    )
    this.#note(`nsqd-3 started again: consumers had it after ${backMs} ms`)
  }

  async #finish(): Promise<void> {
    await Promise.all(this.#brokers.map(({ worker }) => worker.close()))
    await timeUntil(
      'every acknowledged message was delivered',
      LIMIT_MS,
      () => this.#log.checker.missingCount() === 0,
    )
    this.#note(`${this.#log.checker.acknowledged} acknowledged, all delivered`)
  }

  async #stop(): Promise<void> {
    const workers = [...this.#brokers, ...this.#consumers].map(({ worker }) => worker)
    await Promise.all(workers.map((worker) => worker.kill()))
    await Promise.all(this.#daemons.map((daemon) => daemon.end('SIGKILL')))
    rmSync(this.#folder, { recursive: true, force: true })
  }
}

async function post(worker: WorkerProcess, url: string): Promise<void> {
  const { status, text } = await worker.request(url, 'POST')
  if (status !== 200) throw new Error(`${url} answered ${status} ${text}`)
}

/** @throws at the first violated guarantee, with the logs of every daemon. */
export function cutTheNetwork(options: CutOptions): Promise<void> {
  return new CutRun(options).run()
}
