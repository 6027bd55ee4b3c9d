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
/** How long to wait for a missing message. A failover takes seconds, or longer on a busy machine. */
const QUIET_MS = 60_000
/** How long to wait for duplicates once nothing is missing. */
const QUIET_AT_END_MS = 5_000

interface DrillOptions {
  readonly nodes: readonly ClusterNode[]
  /** Called with the node that is to be destroyed. It rejects to end the drill. */
  readonly confirm: (victim: ClusterNode) => Promise<void>
  /** HTTP addresses of the nsqlookupds; there may be none. */
  readonly lookupds: readonly string[]
  readonly messages: number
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
  #isPublishing = true
  #deliveredMs = 0

  constructor(options: DrillOptions) {
    this.#options = options
    this.#tally = new Tally(options.messages)
    this.#keys = keyCount(options.messages, options.nodes.length)
    this.#anomalies = new Anomalies(options.messages, this.#keys)
  }

  /** Returns whether the topic kept its guarantees. */
  async run(): Promise<boolean> {
    const { nodes, partitions, confirm } = this.#options
    const stop = (): void => this.#stop.abort(new Error('interrupted'))
    process.once('SIGINT', stop)
    const admin = new Admin({
      nsqd: nodes.map(({ http }) => http),
      wholeCluster: true,
    })
    let victim: ClusterNode
    try {
      await admin.setTopicSettings(this.#topic, { partitions, ...KEYED_SETTINGS })
      await admin.createChannel(this.#topic, CHANNEL)
      victim = await this.#findLeader()
      await confirm(victim)
      await using consumer = this.#makeConsumer()
      consumer.run((message) => this.#consume(message))
      try {
        await this.#publish(victim)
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
    process.stdout.write(verdict(this.#tally, names, victim.name))
    process.stdout.write(anomalyLines(this.#anomalies))
    const { storedTwice, outOfOrder } = this.#anomalies
    return storedTwice + outOfOrder + this.#tally.sum().missing === 0
  }

  /** The node that leads the topic, or the most of its partitions. Any other would have less to lose. */
  async #findLeader(): Promise<ClusterNode> {
    const { nodes, partitions } = this.#options
    const leaders = await nodes[0]!.leadersOf(this.#topic)
    const countOf = ({ http }: ClusterNode): number => leaders.filter((one) => one === http).length
    const leader = nodes.toSorted((a, b) => countOf(b) - countOf(a))[0]!
    if (countOf(leader) === 0) throw new Error('the topic has no leader; see "tsq status"')
    const what = partitions === 1 ? 'the topic' : `${countOf(leader)} of ${partitions} partitions`
    this.#report.log(`${leader.name} leads ${what}`)
    return leader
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

  async #publish(victim: ClusterNode): Promise<void> {
    const { nodes, messages } = this.#options
    this.#report.log(`publishing to the topic ${this.#topic}; a consumer reads half as fast`)
    await publishAll({
      topic: this.#topic,
      nodes: nodes.map(({ tcp }) => tcp),
      messages,
      keys: this.#keys,
      signal: this.#stop.signal,
      onAcked: (number, node) => {
        this.#tally.ack(number, node)
        this.#report.show(`${grouped(this.#tally.acked)} of ${grouped(messages)} acknowledged`)
        if (this.#tally.acked === Math.floor(messages / 2)) this.#destroy(victim)
      },
    })
    this.#report.log(`all ${grouped(messages)} are acknowledged; the consumer reads the rest`)
  }

  #destroy(victim: ClusterNode): void {
    victim.destroy()
    const unread = `${grouped(this.#tally.sum().missing)} unread messages in the topic`
    this.#report.log(`${victim.name} was killed and its data deleted, with ${unread}`)
  }

  async #consume(message: Message): Promise<void> {
    const number = numberIn(message.text())
    const tally = this.#tally
    tally.deliver(number)
    this.#anomalies.deliver(number, message.id)
    this.#deliveredMs = performance.now()
    // Lag behind, so that the victim has unread messages when it is killed.
    while (this.#isPublishing && tally.delivered > tally.acked / 2) await sleep(POLL_MS)
  }

  async #awaitRest(): Promise<void> {
    const { messages } = this.#options
    const tally = this.#tally
    this.#deliveredMs = performance.now()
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
