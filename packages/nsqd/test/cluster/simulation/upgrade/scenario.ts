// One scenario: a cluster of 0.9.0 is upgraded node by node, while each node has a producer with keys
// of its own, and a consumer. The seed chooses how each node is replaced, and a fault during the move.
//
// One channel stays paused throughout. In the end, every id is published again and a node is destroyed.
// That channel must then deliver each acknowledged message, in the order of its key.

import type { ChannelName } from '@tsq/protocol'

import { ACTIONS } from '../actions/index.ts'
import { subscribeEverywhere, TOPIC } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'
import { CONVERSION_STEPS, hasReached } from '../growing/steps.ts'
import type { SimulatedNode } from '../node.ts'

const LIVE = 'live' as ChannelName
const PAUSED = 'paused' as ChannelName
const TOPICS = ['ordered', 'ids', 'plain'] as const
/** `gone` leaves a stream without a node, `late` returns after it has moved, and `all` stops the whole cluster. */
const UPGRADES = ['stop', 'kill', 'gone', 'late', 'all'] as const
const FAULTS = ['kill', 'kill', 'stop', 'stall', 'isolate', 'loseQuorum']
const NODE_IDS = [1, 2, 3]
const RECOVERY_MS = 400_000

interface Body {
  readonly id: number
  readonly key: number
}

function isMoved({ replication, coordinator, broker }: SimulatedNode): boolean {
  const topic = broker.find(TOPIC)
  if (replication.streamName !== undefined || topic?.router === undefined) return false
  return !coordinator.hasEarlierLog(topic.name)
}

export async function runUpgrade(seed: number): Promise<readonly string[]> {
  const cluster = new SimulatedCluster(seed)
  cluster.useLocalTopic()
  for (const _ of NODE_IDS) cluster.add(undefined, undefined, { isReleased: true })
  await cluster.timeline.until(() => cluster.listening.length === NODE_IDS.length, 10_000)
  await new Scenario(cluster, seed).run()
  return cluster.history.violations
}

class Scenario {
  readonly #cluster: SimulatedCluster
  readonly #topic: (typeof TOPICS)[number]
  readonly #upgrade: (typeof UPGRADES)[number]
  /** Undefined for a scenario without a fault during the move. */
  readonly #step: (typeof CONVERSION_STEPS)[number] | undefined
  readonly #acked: Body[] = []
  #lastId = 0
  #isPublishing = true

  constructor(cluster: SimulatedCluster, seed: number) {
    this.#cluster = cluster
    this.#topic = TOPICS[seed % TOPICS.length]!
    this.#upgrade = UPGRADES[seed % UPGRADES.length]!
    this.#step = seed % 2 === 0 ? undefined : cluster.random.pick(CONVERSION_STEPS)
  }

  /** Whether nothing has happened after which a message may be delivered twice. */
  get #isClean(): boolean {
    return this.#step === undefined && ['stop', 'all'].includes(this.#upgrade)
  }

  async run(): Promise<void> {
    const cluster = this.#cluster
    const { random, timeline } = cluster
    await this.#configure()
    const live = this.#consume(LIVE, [1, 20, 300])
    for (const nodeId of NODE_IDS) void this.#produce(nodeId)
    await timeline.pass(3_000)
    const late = await this.#upgradeAll()
    if (this.#step !== undefined) await this.#fail()
    if (!(await this.#untilMoved())) return this.#violated('the streams of the nodes remain')
    if (late !== undefined) cluster.restart(late)
    await timeline.pass(8_000)
    this.#isPublishing = false
    if (!(await this.#untilMoved())) return this.#violated('a returning node keeps its log')
    await this.#expectAll(LIVE, live)

    // A stream keeps the ids of pending messages, and the paused channel keeps every message pending.
    if (this.#topic !== 'plain')
      for (const body of this.#acked.slice(0, 20))
        await timeline.wait(this.#publish(() => random.pick(cluster.listening), body))
    const paused = this.#consume(PAUSED, [1, 20])
    random.pick(cluster.listening).kill()
    await timeline.pass(15_000)
    if (paused.length > 0) this.#violated('the paused channel has delivered')
    await cluster.change({ kind: 'pause', channel: PAUSED, paused: false })
    await this.#expectAll(PAUSED, paused)
  }

  #violated(text: string): void {
    const what = `${this.#topic}, ${this.#upgrade}, fault at ${this.#step}`
    this.#cluster.history.violations.push(`${text} (${what})`)
  }

  async #configure(): Promise<void> {
    const cluster = this.#cluster
    const ids = { dedupe_by: 'json:/id', dedupe_count: 10_000, track_ids: 'yes' }
    const values = { ordered: { ...ids, order_by: 'json:/key' }, ids, plain: {} }[this.#topic]
    await cluster.change({ kind: 'set', values })
    await cluster.change({ kind: 'create', channel: LIVE })
    await cluster.change({ kind: 'pause', channel: PAUSED, paused: true })
    await cluster.timeline.pass(4_000)
  }

  /** Returns the node that is still down, if it returns later. */
  async #upgradeAll(): Promise<SimulatedNode | undefined> {
    const cluster = this.#cluster
    const { timeline } = cluster
    const nodes = [...cluster.nodes]
    if (this.#upgrade === 'all') await timeline.wait(Promise.all(nodes.map((one) => one.stop())))
    for (const node of nodes) {
      if (cluster.nodes.some(({ coordinator }) => coordinator?.catalog.get(TOPIC)?.layout))
        this.#violated('the topic has moved while a node of 0.9.0 runs')
      const isLast = node === nodes.at(-1)
      if (this.#upgrade === 'kill' || (isLast && ['gone', 'late'].includes(this.#upgrade)))
        node.kill()
      else if (this.#upgrade !== 'all') await timeline.wait(node.stop())
      if (isLast && this.#upgrade === 'late') return node
      if (isLast && this.#upgrade === 'gone') cluster.add()
      else cluster.restart(node)
      if (!isLast && this.#upgrade !== 'all') await timeline.pass(7_000)
    }
    return undefined
  }

  async #fail(): Promise<void> {
    const cluster = this.#cluster
    const { random, timeline } = cluster
    if (!(await timeline.until(() => hasReached(cluster, TOPIC, this.#step!), 60_000, 0.5)))
      return this.#violated('the step was never reached')
    const ms = random.pick([1_000, 9_000, 30_000])
    ACTIONS[random.pick(FAULTS)]!(cluster, random.pick(cluster.listening), ms)
    await timeline.pass(ms + 5_000)
  }

  #untilMoved(): Promise<boolean> {
    const { nats, timeline } = this.#cluster
    const isDone = () => nats.nodes.byName.size === 0 && this.#cluster.listening.every(isMoved)
    return timeline.until(isDone, RECOVERY_MS, 500)
  }

  /** Repeats the publish until it is acknowledged, or the scenario has stopped publishing. */
  async #publish(find: () => SimulatedNode | undefined, body: Body): Promise<boolean> {
    const { timeline } = this.#cluster
    do {
      const node = find()
      const isAcked = await new Promise<boolean>((resolve) => {
        const connection = node?.connect({
          onOk: () => {
            resolve(true)
            connection!.destroy()
          },
          onClosed: () => resolve(false),
        })
        if (connection === undefined) resolve(false)
        connection?.send(`PUB ${TOPIC}\n`, JSON.stringify(body))
      })
      if (isAcked) return true
      await new Promise<void>((resolve) => timeline.after(300, resolve))
    } while (this.#isPublishing)
    return false
  }

  /** As a pool does it, a key stays with its node. */
  async #produce(nodeId: number): Promise<void> {
    const { random, timeline } = this.#cluster
    const find = () => this.#cluster.listening.find((one) => one.nodeId === nodeId)
    while (this.#isPublishing) {
      const body = { id: ++this.#lastId, key: 10 * nodeId + random.below(2) }
      if (await this.#publish(find, body)) this.#acked.push(body)
      await new Promise<void>((resolve) => timeline.after(random.pick([5, 300, 1_500]), resolve))
    }
  }

  /** Returns the list to which the deliveries are added. */
  #consume(channel: ChannelName, handlerMs: readonly number[]): Body[] {
    const { random, timeline } = this.#cluster
    const bodies: Body[] = []
    subscribeEverywhere(this.#cluster, `${TOPIC} ${channel}`, (_, send) => ({
      onMessage: (messageId, body) => {
        bodies.push(JSON.parse(body) as Body)
        timeline.after(random.pick(handlerMs), () => send(`FIN ${messageId}\n`))
      },
    }))
    return bodies
  }

  async #expectAll(channel: string, bodies: readonly Body[]): Promise<void> {
    const { timeline } = this.#cluster
    const missing = () => this.#acked.filter(({ id }) => !bodies.some((one) => one.id === id))
    if (!(await timeline.until(() => missing().length === 0, RECOVERY_MS, 500)))
      this.#violated(`${channel} never got ${JSON.stringify(missing().slice(0, 5))}`)
    await timeline.pass(7_000)
    const firsts = bodies.filter(({ id }, at) => bodies.findIndex((one) => one.id === id) === at)
    // Only a publish whose node was killed, or cut off, can have been stored twice.
    const mayRepeat = this.#isClean ? 0 : channel === LIVE ? Infinity : 2 * NODE_IDS.length
    if (bodies.length - firsts.length > mayRepeat)
      this.#violated(`${channel} got ${bodies.length - firsts.length} messages twice`)
    const overtaken = firsts.find(({ id, key }, at) =>
      firsts.slice(0, at).some((one) => one.key === key && one.id > id),
    )
    if (this.#topic === 'ordered' && overtaken !== undefined)
      this.#violated(`${channel} got ${JSON.stringify(overtaken)} out of order`)
  }
}
