import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

import { Consumer, type Message } from '@tsq/client'
import { Admin } from '@tsq/clusterinfo/admin'

import { Anomalies } from './anomalies.ts'
import type { ClusterNode } from './node.ts'
import { keyCount, KEYED_SETTINGS, numberIn, publishAll } from './publishing.ts'
import { anomalyLines, inWords, Report, verdict } from './report.ts'
import { Tally } from './tally.ts'

const CHANNEL = 'drill'
const LOOK_MS = 100
const LOOKUP_MS = 1_000
const MAX_IN_FLIGHT = 2_000
/**
 * What the lost node answered and delivered before its end has arrived after this time. Neither is it back sooner, nor has another
 * node taken over.
 */
const LAST_WORDS_MS = 5_000
/** How long a message that is missing may take. Another node takes over after 20 s, on a busy machine later. */
const QUIET_MS = 60_000
/** Once nothing is missing, it is only to be seen what comes twice. */
const QUIET_AT_END_MS = 5_000
/** Partitions move to a node only after it has been up for a minute. */
const BALANCING_MS = 120_000

interface Cast {
  readonly nodes: readonly ClusterNode[]
  /** The node that is lost. */
  readonly victim: ClusterNode
  /** HTTP addresses of the nsqlookupds; there may be none. */
  readonly lookupds: readonly string[]
  readonly messages: number
  /** 0 for an unpartitioned topic. */
  readonly partitions: number
}

/** A drill, from the first message to the count. */
export class Story {
  readonly #cast: Cast
  readonly #tally: Tally
  readonly #keys: number
  readonly #anomalies: Anomalies
  readonly #report = new Report()
  readonly #stop = new AbortController()
  readonly #topic = `drill-${randomBytes(3).toString('hex')}`
  readonly #victim: number
  #isPublishing = true
  #lostMs = Infinity
  /** When another node delivered the first message of the lost one. */
  #adoptedMs: number | undefined
  #deliveredMs = 0

  constructor(cast: Cast) {
    this.#cast = cast
    this.#victim = cast.nodes.indexOf(cast.victim)
    this.#tally = new Tally(cast.messages)
    this.#keys = keyCount(cast.messages, cast.nodes.length)
    this.#anomalies = new Anomalies(cast.messages, this.#keys)
  }

  /** Returns whether the topic kept its guarantees. */
  async run(): Promise<boolean> {
    const { nodes, victim } = this.#cast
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
        .catch((error: Error) => this.#report.tell(`cleanup failed: ${error.message}`))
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
    return this.#cast.partitions > 0
  }

  /** Waits until the victim leads a partition, because otherwise it would have nothing to lose. */
  async #createPartitioned(admin: Admin): Promise<void> {
    const { victim, partitions } = this.#cast
    await admin.setTopicSettings(this.#topic, { partitions, ...KEYED_SETTINGS })
    const deadlineMs = performance.now() + BALANCING_MS
    this.#report.tell(
      `waiting up to ${BALANCING_MS / 1_000} s until ${victim.name} leads a partition`,
    )
    while (performance.now() < deadlineMs) {
      this.#stop.signal.throwIfAborted()
      const leaders = await victim.leadersOf(this.#topic)
      const count = leaders.filter((leader) => leader === victim.http).length
      if (count > 0) {
        this.#report.tell(`${victim.name} leads ${count} of ${partitions} partitions`)
        return
      }
      await sleep(LOOKUP_MS)
    }
    throw new Error(`${victim.name} leads none of the partitions; try a higher --partitions`)
  }

  #makeConsumer(): Consumer {
    const { nodes, lookupds } = this.#cast
    const consumer = new Consumer({
      topic: this.#topic,
      channel: CHANNEL,
      maxInFlight: MAX_IN_FLIGHT,
      ...(lookupds.length > 0
        ? { lookupd: lookupds, lookupdPollIntervalMs: LOOKUP_MS }
        : { nsqd: nodes.map(({ tcp }) => tcp) }),
    })
    // The lost node is away for a while.
    consumer.on('error', () => {})
    return consumer
  }

  async #publish(): Promise<void> {
    const { nodes, messages } = this.#cast
    this.#report.tell(`publishing to the topic ${this.#topic}; a consumer reads half as fast`)
    await publishAll({
      topic: this.#topic,
      nodes: nodes.map(({ tcp }) => tcp),
      messages,
      keys: this.#keys,
      signal: this.#stop.signal,
      onAcked: (number, node) => {
        const isBack = node === this.#victim && this.#sinceLossMs > LAST_WORDS_MS
        this.#tally.ack(number, isBack ? nodes.length : node)
        this.#report.show(`${inWords(this.#tally.acked)} of ${inWords(messages)} acknowledged`)
        if (this.#tally.acked === Math.floor(messages / 2)) this.#loseVictim()
      },
    })
    this.#report.tell(`all ${inWords(messages)} are acknowledged; the consumer reads the rest`)
  }

  #loseVictim(): void {
    const { victim } = this.#cast
    victim.destroy()
    this.#lostMs = performance.now()
    // A partition's messages are on its leader, whichever node acknowledged them.
    const { missing } = this.#tally.sum(this.#isPartitioned ? undefined : this.#victim)
    const unread = `${inWords(missing)} unread messages${this.#isPartitioned ? ' in the topic' : ''}`
    this.#report.tell(`${victim.name} is killed and its folder deleted, with ${unread}`)
  }

  /** Partitions are not adopted: publishing ends only after they have new leaders. */
  get #awaitsAdoption(): boolean {
    return !this.#isPartitioned && this.#adoptedMs === undefined
  }

  /** Negative before it. */
  get #sinceLossMs(): number {
    return performance.now() - this.#lostMs
  }

  async #consume(message: Message): Promise<void> {
    const number = numberIn(message.text())
    const tally = this.#tally
    tally.deliver(number)
    this.#anomalies.deliver(number, message.id)
    this.#deliveredMs = performance.now()
    if (this.#awaitsAdoption && this.#sinceLossMs > LAST_WORDS_MS) {
      if (tally.isAckedBy(number, this.#victim)) this.#noteAdoption(message.address)
    }
    // It lags behind, so that the lost node has messages that nobody has read.
    while (this.#isPublishing && tally.delivered > tally.acked / 2) await sleep(LOOK_MS)
  }

  #noteAdoption(address: string): void {
    this.#adoptedMs = this.#deliveredMs
    const { nodes, victim } = this.#cast
    const adopter = nodes.find(({ tcp }) => tcp === address)?.name ?? address
    const seconds = Math.round(this.#sinceLossMs / 1_000)
    this.#report.tell(
      `${adopter} delivers the backlog of ${victim.name}, ${seconds} s after the kill`,
    )
  }

  async #awaitRest(): Promise<void> {
    const { messages, victim } = this.#cast
    const tally = this.#tally
    const ofVictim = (): number => tally.sum(this.#victim).missing
    this.#deliveredMs = performance.now()
    await this.#quietOr(() => tally.delivered + ofVictim() >= messages)
    if (this.#awaitsAdoption) {
      const rest = `only the backlog of ${victim.name} is left`
      this.#report.tell(`${rest}; failover starts after 15 s without a heartbeat`)
    }
    await this.#quietOr(() => tally.delivered === messages)
    if (tally.delivered < messages) return
    this.#report.tell('all messages were delivered; waiting for duplicates')
    await this.#quietOr(() => false)
  }

  /** Waits until something is so, or nothing has been delivered for long. */
  async #quietOr(isSo: () => boolean): Promise<void> {
    const { messages } = this.#cast
    for (;;) {
      this.#stop.signal.throwIfAborted()
      const { delivered } = this.#tally
      const limitMs = delivered === messages ? QUIET_AT_END_MS : QUIET_MS
      if (isSo() || performance.now() - this.#deliveredMs > limitMs) return
      this.#report.show(`${inWords(delivered)} of ${inWords(messages)} delivered`)
      await sleep(LOOK_MS)
    }
  }
}
