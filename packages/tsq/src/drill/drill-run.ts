import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer, type Message } from '@tsq/client'
import { Admin } from '@tsq/admin/api'

import { Anomalies } from './anomalies.ts'
import type { ClusterNode } from './node.ts'
import { keyCount, KEYED_SETTINGS, numberIn, publishAll } from './publishing.ts'
import { anomalyLines, grouped, Report, verdict } from './report.ts'
import { Tally } from './tally.ts'

const CHANNEL = 'drill'
const POLL_MS = 100
const LOOKUP_MS = 1_000
const MAX_IN_FLIGHT = 2_000
/**
 * By this time after the kill, the victim's last acknowledgements and deliveries have arrived. It has not restarted
 * yet, and no other node has taken over.
 */
const SETTLE_MS = 5_000
/** How long to wait for a missing message. Failover takes 20 s, or longer on a busy machine. */
const QUIET_MS = 60_000
/** How long to wait for duplicates once nothing is missing. */
const QUIET_AT_END_MS = 5_000
/** Partitions move to a node only after it has been up for a minute. */
const BALANCING_MS = 120_000

interface DrillOptions {
  readonly nodes: readonly ClusterNode[]
  /** The node that is destroyed. */
  readonly victim: ClusterNode
  /** HTTP addresses of the nsqlookupds; there may be none. */
  readonly lookupds: readonly string[]
  readonly messages: number
  /** 0 for a local or replicated topic. */
  readonly partitions: number
}

/** One run of a drill, from the first publish to the verdict. */
export class DrillRun {
  readonly #options: DrillOptions
  readonly #tally: Tally
  readonly #keys: number
  readonly #anomalies: Anomalies
  readonly #report = new Report()
  readonly #stop = new AbortController()
  readonly #topic = `drill-${randomBytes(3).toString('hex')}`
  readonly #victim: number
  #isPublishing = true
  #lostMs = Infinity
  /** When another node first delivered one of the victim's messages. */
  #adoptedMs: number | undefined
  #deliveredMs = 0

  constructor(options: DrillOptions) {
    this.#options = options
    this.#victim = options.nodes.indexOf(options.victim)
    this.#tally = new Tally(options.messages)
    this.#keys = keyCount(options.messages, options.nodes.length)
    this.#anomalies = new Anomalies(options.messages, this.#keys)
  }

  /** Returns whether the topic kept its guarantees. */
  async run(): Promise<boolean> {
    const { nodes, victim } = this.#options
    const stop = (): void => this.#stop.abort(new Error('interrupted'))
    process.once('SIGINT', stop)
    const admin = new Admin({
      nsqd: nodes.map(({ http }) => http),
      wholeCluster: this.#isPartitioned,
    })
    try {
      if (this.#isPartitioned) await this.#createPartitioned(admin)
      else await admin.createTopic(this.#topic)
      await admin.createChannel(this.#topic, CHANNEL)
      await using consumer = this.#makeConsumer()
      consumer.run((message) => this.#consume(message))
      try {
        await this.#publish()
      } finally {
        this.#isPublishing = false
      }
      await this.#awaitRest()
    } finally {
      process.off('SIGINT', stop)
      this.#report.clear()
      await admin
        .deleteTopic(this.#topic)
        .catch((error: Error) => this.#report.log(`cleanup failed: ${error.message}`))
      admin.close()
    }
    const names = nodes.map(({ name }) => name)
    names[this.#victim] = `${victim.name}, lost`
    names.push(`${victim.name}, on a new disk`)
    process.stdout.write(verdict(this.#tally, names, victim.name))
    process.stdout.write(anomalyLines(this.#anomalies, this.#isPartitioned))
    const { storedTwice, outOfOrder } = this.#anomalies
    if (this.#isPartitioned && storedTwice + outOfOrder > 0) return false
    return this.#tally.sum().missing === 0
  }

  get #isPartitioned(): boolean {
    return this.#options.partitions > 0
  }

  /** Waits until the victim leads a partition, because otherwise it would have nothing to lose. */
  async #createPartitioned(admin: Admin): Promise<void> {
    const { victim, partitions } = this.#options
    await admin.setTopicSettings(this.#topic, { partitions, ...KEYED_SETTINGS })
    const deadlineMs = performance.now() + BALANCING_MS
    this.#report.log(
      `waiting up to ${BALANCING_MS / 1_000} s until ${victim.name} leads a partition`,
    )
    while (performance.now() < deadlineMs) {
      this.#stop.signal.throwIfAborted()
      const leaders = await victim.leadersOf(this.#topic)
      const count = leaders.filter((leader) => leader === victim.http).length
      if (count > 0) {
        this.#report.log(`${victim.name} leads ${count} of ${partitions} partitions`)
        return
      }
      await sleep(LOOKUP_MS)
    }
    throw new Error(`${victim.name} leads none of the partitions; try a higher --partitions`)
  }

  #makeConsumer(): Consumer {
    const { nodes, lookupds } = this.#options
    const consumer = new Consumer({
      topic: this.#topic,
      channel: CHANNEL,
      maxInFlight: MAX_IN_FLIGHT,
      ...(lookupds.length > 0
        ? { lookupd: lookupds, lookupdPollIntervalMs: LOOKUP_MS }
        : { nsqd: nodes.map(({ tcp }) => tcp) }),
    })
    // Connections to the victim fail for a while.
    consumer.on('error', () => {})
    return consumer
  }

  async #publish(): Promise<void> {
    const { nodes, messages } = this.#options
    this.#report.log(`publishing to the topic ${this.#topic}; a consumer reads half as fast`)
    await publishAll({
      topic: this.#topic,
      nodes: nodes.map(({ tcp }) => tcp),
      messages,
      keys: this.#keys,
      signal: this.#stop.signal,
      onAcked: (number, node) => {
        const isBack = node === this.#victim && this.#sinceLossMs > SETTLE_MS
        this.#tally.ack(number, isBack ? nodes.length : node)
        this.#report.show(`${grouped(this.#tally.acked)} of ${grouped(messages)} acknowledged`)
        if (this.#tally.acked === Math.floor(messages / 2)) this.#destroyVictim()
      },
    })
    this.#report.log(`all ${grouped(messages)} are acknowledged; the consumer reads the rest`)
  }

  #destroyVictim(): void {
    const { victim } = this.#options
    victim.destroy()
    this.#lostMs = performance.now()
    // A partition's messages are on its leader, whichever node acknowledged them.
    const { missing } = this.#tally.sum(this.#isPartitioned ? undefined : this.#victim)
    const unread = `${grouped(missing)} unread messages${this.#isPartitioned ? ' in the topic' : ''}`
    this.#report.log(`${victim.name} was killed and its data deleted, with ${unread}`)
  }

  /** Partitions are not adopted: publishing ends only after they have new leaders. */
  get #awaitsAdoption(): boolean {
    return !this.#isPartitioned && this.#adoptedMs === undefined
  }

  /** Negative before the kill. */
  get #sinceLossMs(): number {
    return performance.now() - this.#lostMs
  }

  async #consume(message: Message): Promise<void> {
    const number = numberIn(message.text())
    const tally = this.#tally
    tally.deliver(number)
    this.#anomalies.deliver(number, message.id)
    this.#deliveredMs = performance.now()
    if (this.#awaitsAdoption && this.#sinceLossMs > SETTLE_MS) {
      if (tally.isAckedBy(number, this.#victim)) this.#noteAdoption(message.address)
    }
    // Lag behind, so that the victim has unread messages when it is killed.
    while (this.#isPublishing && tally.delivered > tally.acked / 2) await sleep(POLL_MS)
  }

  #noteAdoption(address: string): void {
    this.#adoptedMs = this.#deliveredMs
    const { nodes, victim } = this.#options
    const adopter = nodes.find(({ tcp }) => tcp === address)?.name ?? address
    const seconds = Math.round(this.#sinceLossMs / 1_000)
    this.#report.log(
      `${adopter} delivers the backlog of ${victim.name}, ${seconds} s after the kill`,
    )
  }

  async #awaitRest(): Promise<void> {
    const { messages, victim } = this.#options
    const tally = this.#tally
    const ofVictim = (): number => tally.sum(this.#victim).missing
    this.#deliveredMs = performance.now()
    await this.#waitUntil(() => tally.delivered + ofVictim() >= messages)
    if (this.#awaitsAdoption) {
      const rest = `only the backlog of ${victim.name} is left`
      this.#report.log(`${rest}; failover starts after 15 s without a heartbeat`)
    }
    await this.#waitUntil(() => tally.delivered === messages)
    if (tally.delivered < messages) return
    this.#report.log('all messages were delivered; waiting for duplicates')
    await this.#waitUntil(() => false)
  }

  /** Waits until the condition holds, or deliveries have stopped for the quiet period. */
  async #waitUntil(condition: () => boolean): Promise<void> {
    const { messages } = this.#options
    for (;;) {
      this.#stop.signal.throwIfAborted()
      const { delivered } = this.#tally
      const limitMs = delivered === messages ? QUIET_AT_END_MS : QUIET_MS
      if (condition() || performance.now() - this.#deliveredMs > limitMs) return
      this.#report.show(`${grouped(delivered)} of ${grouped(messages)} delivered`)
      await sleep(POLL_MS)
    }
  }
}
