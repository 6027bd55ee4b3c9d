// NATS loses acknowledged records, which voids the rules of `History`. These hold instead:
//
// - A loss is reported, also after a restart, and nothing is reported without one.
// - After `tsq stranded deliver`, every channel has had every acknowledged message, and no copy is left.
// - The recovered messages of a key keep their order, and a channel that had no consumer gets none twice.

import type { ChannelName } from '@tsq/protocol'
import { Random } from '@tsq/testing'

import { findingsOf } from '../../../support/status.ts'
import { leaderOf, publishTo } from '../../support.ts'
import { subscribeEverywhere, TOPIC } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'
import { adminOf, formerCopies, keptCopies, removePositions, snapshotOf } from './tools.ts'

const KEYS = 4
const CHANNELS = ['first', 'second']
const RECOVERY_MS = 90_000
const RESTART_MS = 500
/** A standby drops the copy of a forgotten term after 30 s at the latest. */
const JUDGED_MS = 35_000
const FAULTS = [
  'rolled back',
  'rolled back',
  'rolled back',
  'emptied',
  'deleted',
  'intact',
] as const
const FATES = ['keeps running', 'restarts', 'is upgraded', 'returns late', 'is lost'] as const

export interface Rollback {
  /** What happens to the shards' streams. An emptied one keeps its key. */
  readonly fault: (typeof FAULTS)[number]
  /** What happens to the leader of shard 0 at that moment. */
  readonly fate: (typeof FATES)[number]
  readonly othersRestart: boolean
  readonly hasStandbys: boolean
  readonly partitions: number
  /** How many terms begin after the snapshot. */
  readonly handovers: number
  /** How many channels have consumers from the fault on. With both, the streams are purged. */
  readonly consumed: number
}

export function randomRollback(seed: number): Rollback {
  const random = new Random(seed)
  const fate = random.pick(FATES)
  const isUpgraded = fate === 'is upgraded'
  return {
    fault: random.pick(FAULTS),
    fate,
    othersRestart: random.chance(0.3),
    // The copy of an earlier release names no term, so its standby's would be delivered too.
    hasStandbys: fate === 'is lost' || (!isUpgraded && random.chance(0.6)),
    partitions: random.between(1, 3),
    handovers: random.pick([0, 0, 1, 2]),
    // It also stays unverified if the stream is purged first.
    consumed: random.below(isUpgraded ? 2 : 3),
  }
}

class Run {
  readonly violations: string[] = []
  acked = 0
  readonly #cluster: SimulatedCluster
  readonly #plan: Rollback
  /** By channel. */
  readonly #received = new Map<string, number[]>()

  constructor(cluster: SimulatedCluster, plan: Rollback) {
    this.#cluster = cluster
    this.#plan = plan
  }

  async run(): Promise<void> {
    const cluster = this.#cluster
    const { timeline, nats } = cluster
    const { partitions, handovers, fate } = this.#plan
    await cluster.change({ kind: 'set', values: { partitions, order_by: 'json:/key' } })
    for (const channel of CHANNELS)
      await cluster.change({ kind: 'create', channel: channel as ChannelName })
    await this.#publish(8)
    const rollBack = snapshotOf(nats.shards)
    const firstLost = this.acked
    for (let i = 0; i < handovers; i++) {
      await timeline.wait(leaderOf(cluster)!.coordinator.shards.led.get(0)!.release())
      await this.#publish(2)
    }
    await this.#publish(8)
    // A standby is up to a second behind.
    if (fate === 'is lost') await timeline.pass(5_000)
    const endLost = this.acked
    await this.#strike(rollBack)
    await this.#recover()
    this.#checkDeliveries(firstLost, endLost)
  }

  async #strike(rollBack: () => void): Promise<void> {
    const cluster = this.#cluster
    const { byName } = cluster.nats.shards
    const { fault, fate, othersRestart, consumed } = this.#plan
    const leader = leaderOf(cluster)!
    const others = othersRestart ? cluster.listening.filter((node) => node !== leader) : []
    if (fate !== 'keeps running') leader.kill()
    for (const node of others) node.kill()
    // Servers lose data only in a restart, which also loses the requests on their way.
    if (fault !== 'intact') cluster.nats.noQuorumUntilMs = cluster.timeline.now + RESTART_MS
    if (fault === 'rolled back') rollBack()
    if (fault === 'deleted') byName.clear()
    if (fault === 'emptied') {
      for (const [name, stream] of byName)
        byName.set(name, { ...stream, first: 1, last: 0, records: new Map() })
    }
    for (const node of others) cluster.restart(node)
    if (fate === 'is upgraded') removePositions(leader)
    if (fate === 'is upgraded' || fate === 'restarts') cluster.restart(leader)
    for (const channel of CHANNELS.slice(0, consumed)) this.#consume(channel)
    // By then the leases from before have ended.
    await cluster.timeline.pass(5_000)
    await this.#publish(fate === 'returns late' ? 30 : 2)
    if (fate === 'returns late') {
      await cluster.timeline.pass(15_000)
      cluster.restart(leader)
    }
    await cluster.timeline.pass(
      this.#plan.hasStandbys && this.#plan.handovers > 0 ? JUDGED_MS : 6_000,
    )
  }

  async #recover(): Promise<void> {
    const cluster = this.#cluster
    const { timeline } = cluster
    const kept = keptCopies(cluster)
    const keeper = cluster.listening.find(
      ({ replication }) => replication.totals.strandedFolders.size,
    )
    if (keeper !== undefined) {
      keeper.kill()
      const restarted = cluster.restart(keeper)
      await this.#until('the node does not start', () => restarted.isListening)
      await this.#untilLed()
    }
    const codes = findingsOf(cluster.listening).map(({ code }) => code)
    if (this.#plan.fault === 'intact') {
      this.#expect(kept.length === 0 && !codes.includes('MESSAGES_LOST'), 'a false report')
    } else this.#expect(codes.includes('STRANDED_COPY'), 'the loss is not reported')
    this.#expect(
      kept.every((one) => keptCopies(cluster).includes(one)),
      'a restart ends a report',
    )

    const { failed } = await timeline.wait(adminOf(cluster).deliverStrandedCopies())
    this.violations.push(...failed.map(({ message }) => message))
    for (const channel of CHANNELS.slice(this.#plan.consumed)) this.#consume(channel)
    await this.#until('messages are lost', () =>
      [...this.#received.values()].every((ids) => new Set(ids).size === this.acked),
    )
    await timeline.pass(1_000)
    await this.#until('a copy is left', () => formerCopies(cluster).length === 0)
  }

  #checkDeliveries(firstLost: number, endLost: number): void {
    for (const channel of CHANNELS.slice(this.#plan.consumed)) {
      const ids = this.#received.get(channel)!
      this.#expect(ids.length === new Set(ids).size, `duplicates on ${channel}: ${ids.join(' ')}`)
      const recovered = ids.filter((id) => id >= firstLost && id < endLost)
      const isOrdered = recovered.every((id, at) => recovered.indexOf(id - KEYS) < at)
      this.#expect(isOrdered, `out of order on ${channel}: ${recovered.join(' ')}`)
    }
  }

  /** Publishes up to twice as many. */
  async #publish(count: number): Promise<void> {
    const cluster = this.#cluster
    await this.#untilLed()
    for (let left = cluster.random.between(count, 2 * count); left > 0; left--) {
      const id = this.acked++
      const body = { id, key: id % KEYS, padding: 'x'.repeat(cluster.random.below(400)) }
      this.#expect(
        await publishTo(cluster, cluster.random.pick(cluster.listening), body),
        `${id} is refused`,
      )
    }
  }

  #untilLed(): Promise<void> {
    const isLed = (_: unknown, shard: number) =>
      this.#cluster.listening.some(
        ({ coordinator }) => coordinator.shards.led.get(shard)?.mayDeliver,
      )
    return this.#until('a shard has no leader', () =>
      Array.from({ length: this.#plan.partitions }).every(isLed),
    )
  }

  #consume(channel: string): void {
    const ids: number[] = []
    this.#received.set(channel, ids)
    subscribeEverywhere(this.#cluster, `${TOPIC} ${channel}`, (_, send) => ({
      onMessage: (id, body) => {
        ids.push(JSON.parse(body).id)
        send(`FIN ${id}\n`)
      },
    }))
  }

  async #until(otherwise: string, holds: () => boolean): Promise<void> {
    this.#expect(await this.#cluster.timeline.until(holds, RECOVERY_MS), otherwise)
  }

  #expect(holds: boolean, otherwise: string): void {
    if (!holds) this.violations.push(otherwise)
  }
}

export async function runRollback(
  seed: number,
  plan = randomRollback(seed),
): Promise<{ violations: string[]; acked: number }> {
  if (process.env['TSQ_TRACE']) console.log(plan)
  const cluster = await SimulatedCluster.start(seed, 3, plan.hasStandbys ? 1 : 0)
  const run = new Run(cluster, plan)
  await run.run()
  const isExpected = (text: string) =>
    plan.fault !== 'intact' && /tsq stranded|its messages are lost/.test(text)
  const defects = cluster.history.violations.filter((text) => !isExpected(text))
  return { violations: [...defects, ...run.violations], acked: run.acked }
}
