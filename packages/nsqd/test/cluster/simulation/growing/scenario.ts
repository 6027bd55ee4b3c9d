// One scenario: the logs of a topic become partitions while it is published to and consumed. The seed
// takes the steps of the conversion in turn, and a node or NATS fails at that step.
//
// One channel stays paused throughout. In the end every id is published again and the first node is
// destroyed, and that channel must then deliver each acknowledged message exactly once.

import type { ChannelName, TopicName } from '@tsq/protocol'

import { ACTIONS } from '../actions/index.ts'
import { subscribeEverywhere, TOPIC } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'
import { partitionWithoutMoving } from '../earlier/without-moving.ts'
import type { SimulatedNode } from '../node.ts'
import { CONVERSION_STEPS, hasReached } from './steps.ts'

const LIVE = 'live' as ChannelName
const PAUSED = 'paused' as ChannelName
const FAULTS = ['kill', 'kill', 'kill', 'replace', 'stop', 'stall', 'isolate', 'loseQuorum']
const LAYOUTS = ['ordered', 'one log', 'several logs', 'partitioned earlier'] as const
const KEYS = 3
const RECOVERY_MS = 180_000
/** Longer than it takes to fail over, and to restore the stream of a node that is gone. */
const SETTLE_MS = 25_000

export async function runGrowing(seed: number): Promise<readonly string[]> {
  const cluster = await SimulatedCluster.justUpgraded(seed, 3, 0.3)
  await new Scenario(cluster, seed).run()
  return cluster.history.violations
}

class Scenario {
  readonly #cluster: SimulatedCluster
  readonly #layout: (typeof LAYOUTS)[number]
  /** Undefined for a scenario without a fault. */
  readonly #step: (typeof CONVERSION_STEPS)[number] | undefined
  readonly #acked: number[] = []
  #lastId = 0
  #refusals = 0
  #isPublishing = true

  constructor(cluster: SimulatedCluster, seed: number) {
    this.#cluster = cluster
    this.#layout = cluster.random.pick(LAYOUTS)
    this.#step = CONVERSION_STEPS[seed % (CONVERSION_STEPS.length + 1)]
  }

  async run(): Promise<void> {
    const cluster = this.#cluster
    const { random, timeline } = cluster
    const holders = await this.#fill()
    const live = this.#consume(LIVE, [1, 20, 300, 1_500])
    for (const node of holders) this.#keepPublishing(node)
    this.#grow(random.pick(cluster.listening))
    if (this.#step !== undefined) await this.#fail(holders[0]!)
    if (!(await this.#growUntilDone())) return this.#violated('the topic does not grow')
    await timeline.pass(1_000)
    this.#isPublishing = false
    await this.#expectAll(LIVE, live, this.#step === undefined)
    if (this.#step === undefined && this.#refusals > 0) this.#violated('a publish was refused')

    await this.#publishAll(random.pick(cluster.listening), this.#acked.splice(0))
    const paused = this.#consume(PAUSED, [1])
    const first = cluster.listening.find(({ nodeId }) => nodeId === holders[0]!.nodeId)
    if (first?.broker.find(TOPIC)?.log.diskBytes && this.#step === undefined)
      this.#violated('the source was not removed')
    first?.kill()
    await timeline.pass(SETTLE_MS)
    if (paused.length > 0) this.#violated('the paused channel has delivered')
    await cluster.change({ kind: 'pause', channel: PAUSED, paused: false })
    await this.#expectAll(PAUSED, paused, true)
    const isOvertaken = (id: number, at: number): boolean =>
      paused.slice(0, at).some((one) => one % KEYS === id % KEYS && one > id)
    if (this.#layout === 'ordered' && paused.some(isOvertaken)) this.#violated('out of order')
  }

  #violated(text: string): void {
    this.#cluster.history.violations.push(`${text} (${this.#layout}, fault at ${this.#step})`)
  }

  /** Returns the nodes that have messages. */
  async #fill(): Promise<SimulatedNode[]> {
    const cluster = this.#cluster
    const layout = this.#layout
    const ids = { dedupe_by: 'json:/id', dedupe_count: 10_000, track_ids: 'yes' }
    const order = { order_by: layout === 'ordered' ? 'json:/key' : 'off' }
    await cluster.change({ kind: 'set', values: { ...ids, ...order } })
    await cluster.change({ kind: 'create', channel: LIVE })
    await cluster.change({ kind: 'pause', channel: PAUSED, paused: true })
    await cluster.timeline.pass(4_000)
    const holders = cluster.nodes.slice(0, layout === 'ordered' || layout === 'one log' ? 1 : 2)
    for (const node of holders) {
      const length = cluster.random.between(5, 80)
      await this.#publishAll(
        node,
        Array.from({ length }, () => ++this.#lastId),
      )
    }
    if (layout === 'partitioned earlier') await partitionWithoutMoving(cluster, 2)
    return holders
  }

  /** Returns a function that publishes on a new connection. */
  #connect(node: SimulatedNode): (id: number) => void {
    const open: number[] = []
    const connection = node.connect({
      onOk: () => this.#acked.push(open.shift()!),
      onError: () => (this.#refusals += 1),
      onClosed: () => undefined,
    })
    return (id) => {
      open.push(id)
      connection.send(
        `PUB ${TOPIC}\n`,
        JSON.stringify({ id, key: id % KEYS, text: 'x'.repeat(80) }),
      )
    }
  }

  async #publishAll(node: SimulatedNode, ids: readonly number[]): Promise<void> {
    const expected = this.#acked.length + ids.length
    ids.forEach(this.#connect(node))
    if (!(await this.#cluster.timeline.until(() => this.#acked.length >= expected, 20_000)))
      this.#violated(`${node.name} takes no publishes`)
  }

  #keepPublishing(node: SimulatedNode): void {
    const { random, timeline } = this.#cluster
    const publish = this.#connect(node)
    const next = (left: number): void => {
      if (!this.#isPublishing || left === 0) return
      publish(++this.#lastId)
      timeline.after(random.pick([2, 10, 100]), () => next(left - 1))
    }
    next(100)
  }

  /** Returns the list to which the ids of deliveries are added. */
  #consume(channel: ChannelName, handlerMs: readonly number[]): number[] {
    const { random, timeline } = this.#cluster
    const ids: number[] = []
    subscribeEverywhere(this.#cluster, `${TOPIC} ${channel}`, (_, send) => ({
      onMessage: (messageId, body) => {
        ids.push((JSON.parse(body) as { id: number }).id)
        timeline.after(random.pick(handlerMs), () => send(`FIN ${messageId}\n`))
      },
    }))
    return ids
  }

  async #expectAll(channel: string, ids: readonly number[], isOnce: boolean): Promise<void> {
    const { timeline } = this.#cluster
    const missing = (): number[] => this.#acked.filter((id) => !ids.includes(id))
    if (!(await timeline.until(() => missing().length === 0, RECOVERY_MS, 500)))
      this.#violated(`${channel} never got ${missing().slice(0, 5).join()}`)
    // A message whose response was lost comes again after its timeout.
    await timeline.pass(7_000)
    const repeated = ids.filter((id, at) => ids.indexOf(id) !== at)
    if (isOnce && repeated.length > 0)
      this.#violated(`${channel} got twice: ${repeated.slice(0, 5).join()}`)
  }

  /** Sends one request. Its result is set once it has one. */
  #grow({ coordinator }: SimulatedNode): { state?: string } {
    const result: { state?: string } = {}
    const options = { count: this.#cluster.random.pick([1, 3]), isDryRun: false }
    coordinator.operations.grow(TOPIC as TopicName, options).then(
      ({ state }) => (result.state = state),
      ({ message }: Error) => {
        result.state = message
        if (this.#step === undefined) this.#violated(message)
      },
    )
    return result
  }

  async #growUntilDone(): Promise<boolean> {
    const { random, timeline } = this.#cluster
    for (
      const endMs = timeline.now + RECOVERY_MS;
      timeline.now < endMs;
      await timeline.pass(1_000)
    ) {
      const result = this.#grow(random.pick(this.#cluster.listening))
      await timeline.until(() => result.state !== undefined, 30_000)
      if (result.state === 'done') return true
    }
    return false
  }

  async #fail(holder: SimulatedNode): Promise<void> {
    const cluster = this.#cluster
    const { random, timeline } = cluster
    if (!(await timeline.until(() => hasReached(cluster, TOPIC, this.#step!), 30_000, 0.5)))
      this.#violated('the step was never reached')
    await timeline.pass(random.pick([0, 0, random.between(1, 30)]))
    const ms = random.pick([1_000, 9_000, 30_000])
    const victim = random.chance(0.6) ? holder : random.pick(cluster.listening)
    ACTIONS[random.pick(FAULTS)]!(cluster, victim, ms)
    // Only the nodes themselves can move the log of a machine that was replaced.
    cluster.holdsMoves = false
    await timeline.pass(ms + SETTLE_MS)
  }
}
