// Draws faults for a simulated cluster, waits for a yes as `tsq ok-to-stop --wait` does, and then stops a machine.

import assert from 'node:assert/strict'

import { clusterFindings, reportOf } from '@tsq/admin'
import { idsOf, publishTo, SimulatedCluster, statsOf, subscribe } from '@tsq/nsqd/testing'
import { Random } from '@tsq/testing'

import { okToStopOf } from '../../src/status/redundancy.ts'

export const MIB = 1024 * 1024
export const NODE_IDS = [1, 2, 3]
const KEYS = 24
const VOLUME_BYTES = 400 * MIB
const ASK_EVERY_MS = 500
/** The nodes measure the disks once a second, and tell each other. */
const MEASURED_MS = 2_000
/** After a no for this long, the operator repairs everything. */
const REPAIR_AFTER_MS = 20_000
const RECOVERY_MS = 120_000

type Ending = 'stop' | 'kill'

/** Three machines with a backlog in an ordered topic. */
export class Site {
  readonly cluster: SimulatedCluster
  readonly #acknowledged: number[] = []
  #nextId = 0

  private constructor(seed: number) {
    this.cluster = new SimulatedCluster(seed)
  }

  static async start(seed: number, partitions = 3, standbyChance = 0): Promise<Site> {
    const site = new Site(seed)
    const { cluster } = site
    cluster.standbyChance = standbyChance
    for (const id of NODE_IDS) {
      const disk = { totalBytes: VOLUME_BYTES, freeBytes: 300 * MIB, usedBytes: MIB }
      cluster.nats.serverDisks.set(id, { name: `nats-${id}`, isRunning: true, ...disk })
      site.startNode(id)
    }
    await cluster.timeline.until(() => cluster.listening.length === NODE_IDS.length, 10_000)
    await cluster.change({ kind: 'set', values: { partitions, order_by: 'json:/key' } })
    assert.ok(await site.publish(2_000))
    await cluster.timeline.pass(4_000)
    return site
  }

  /** The latest process on a machine. */
  node(id: number): SimulatedCluster['nodes'][number] | undefined {
    return this.cluster.nodes.findLast(({ nodeId }) => nodeId === id)
  }

  /** Does nothing if it runs. */
  startNode(id: number): void {
    const node = this.node(id)
    const flags = { address: addressOf(id) }
    if (node === undefined) this.cluster.add(id, undefined, flags)
    else if (node.isStopping) this.cluster.restart(node, flags)
  }

  async endNode(id: number, how: Ending): Promise<void> {
    const node = this.node(id)!
    if (how === 'kill' || !node.isListening) node.kill()
    else await this.cluster.timeline.wait(node.stop(), RECOVERY_MS)
  }

  setServerRunning(id: number, isRunning: boolean): void {
    const { nodes, serverDisks } = this.cluster.nats
    serverDisks.get(id)!.isRunning = isRunning
    nodes.isServerDown = [...serverDisks.values()].some((disk) => !disk.isRunning)
  }

  /** Publishes a message of each key, through all nodes in turn. Returns false at the first refusal. */
  async publish(paddingBytes: number): Promise<boolean> {
    for (let key = 0; key < KEYS; key++) {
      const { listening } = this.cluster
      const node = listening[key % listening.length]
      const body = { id: this.#nextId++, key, padding: 'x'.repeat(paddingBytes) }
      if (node === undefined || !(await publishTo(this.cluster, node, body))) return false
      this.#acknowledged.push(body.id)
    }
    return true
  }

  /** Why `tsq ok-to-stop` says no; empty for a yes. */
  get reasons(): string {
    const { cluster } = this
    // Simulated nodes test no links, and the simulated NATS is never behind.
    const links = { servers: [], routes: [], nodes: [], replicas: [] }
    const members = { count: 3, absent: [], from_leader: true }
    const diagnosis = { age_ms: 0, ...links, members, catch_up: { behind: [] } }
    const reports = cluster.listening.map(({ name, nodeId, broker, flow, replication }) => {
      const free = Math.min(cluster.diskOf(nodeId).freeBytes, VOLUME_BYTES)
      const stats = statsOf({
        name,
        broker,
        flow,
        replication,
        volume: { free, size: VOLUME_BYTES },
      })
      const tested = { ...stats, replication: { ...stats.replication!, diagnosis } }
      return reportOf(addressOf(nodeId), tested, { sentMs: 0, receivedMs: 0 })
    })
    const missing = NODE_IDS.filter((id) => !this.node(id)!.isListening).map(addressOf)
    return okToStopOf(reports, missing, clusterFindings(reports, []), 0).reasons.join('; ')
  }

  /** Stops a machine. Returns undefined if the others take its shards over, accept every key and deliver everything. */
  async failureWithout(id: number, how: Ending = 'stop'): Promise<string | undefined> {
    const { cluster } = this
    const { timeline, nats } = cluster
    await this.endNode(id, how)
    this.setServerRunning(id, false)
    if ([...nats.serverDisks.values()].filter(({ isRunning }) => isRunning).length < 2)
      return 'NATS has no quorum'
    const isServed = (): boolean =>
      cluster.listening.every(
        ({ coordinator }) =>
          coordinator.reachesAllShards && coordinator.peers.all.length === cluster.listening.length,
      )
    if (!(await timeline.until(isServed, RECOVERY_MS, ASK_EVERY_MS))) return 'a shard has no leader'
    if (!(await this.publish(0))) return 'a publish is refused'
    const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
    const hasAll = (): boolean => {
      const delivered = new Set(idsOf(deliveries))
      return this.#acknowledged.every((one) => delivered.has(one))
    }
    return (await timeline.until(hasAll, 10_000)) ? undefined : 'a message is not delivered'
  }
}

const addressOf = (nodeId: number): string => `node${nodeId}:4151`

export type Fault = (site: Site) => unknown

/** Sizes are in MiB. The reserve of these disks is 32 MiB. */
export const natsDisks =
  (nodeIds: number[], free: number, used: number): Fault =>
  ({ cluster: { nats } }) => {
    for (const id of nodeIds)
      Object.assign(nats.serverDisks.get(id)!, { freeBytes: free * MIB, usedBytes: used * MIB })
  }

export const nsqdDisks =
  (nodeIds: number[], freeBytes: number): Fault =>
  ({ cluster }) => {
    for (const id of nodeIds) cluster.diskOf(id).fill(freeBytes)
  }

function drawFault(random: Random): readonly [what: string, fault: Fault] {
  const id = random.pick(NODE_IDS)
  const ids = NODE_IDS.filter((one) => one === id || random.chance(0.4))
  const ms = random.between(500, 25_000)
  const how = random.pick(['stop', 'kill'] as const)
  const [free, used] = [random.between(10, 45), random.pick([1, 200])]
  const freeBytes = Math.round(2 ** (10 + 9 * random.next()))
  const restart: Fault = async (site) => {
    await site.endNode(id, how)
    await site.cluster.timeline.pass(ms)
    site.startNode(id)
  }
  const endMachine: Fault = async (site) => {
    await site.endNode(id, how)
    site.setServerRunning(id, false)
  }
  const cutLink: Fault = (site) => (site.node(id)!.link.cutUntilMs = site.cluster.timeline.now + ms)
  const loseQuorum: Fault = ({ cluster: { nats, timeline } }) =>
    (nats.noQuorumUntilMs = timeline.now + ms)
  const elect: Fault = ({ cluster: { nats } }) => nats.elect([...nats.shards.byName.keys()], ms / 4)
  return random.weighted<readonly [string, Fault]>([
    [4, [`NATS ${ids.join()}: ${free} MiB free, ${used} used`, natsDisks(ids, free, used)]],
    [4, [`nsqd ${ids.join()}: ${freeBytes} bytes free`, nsqdDisks(ids, freeBytes)]],
    [2, [`nsqd ${id}: ${how} for ${ms} ms`, restart]],
    [1, [`machine ${id}: ${how}`, endMachine]],
    [1, [`NATS ${id}: stop`, (site) => site.setServerRunning(id, false)]],
    [1, [`nsqd ${id}: cut off for ${ms} ms`, cutLink]],
    [1, [`no quorum for ${ms} ms`, loseQuorum]],
    [1, [`elections for ${ms / 4} ms`, elect]],
    [1, ['the backlog grows', (site) => site.publish(2_000)]],
  ])
}

function repair(site: Site): void {
  natsDisks(NODE_IDS, 300, 1)(site)

  for (const id of NODE_IDS) {
    site.cluster.diskOf(id).freeBytes = Infinity
    site.setServerRunning(id, true)
    site.startNode(id)
  }
}

/** @throws if a yes was wrong, or a repaired cluster gets none. */
export async function runSurvivors(seed: number): Promise<void> {
  const random = new Random(seed)
  const [partitions, standbyChance] = [random.between(1, 6), random.pick([0, 1])]
  const site = await Site.start(seed, partitions, standbyChance)
  const { timeline, history } = site.cluster
  const steps = [`${partitions} partitions ${standbyChance ? 'with' : 'without'} standbys`]
  for (let left = random.between(1, 3); left > 0; left--) {
    const [what, fault] = drawFault(random)
    steps.push(what)
    await fault(site)
    await timeline.pass(MEASURED_MS)
  }
  const saysYes = (ms: number) => timeline.until(() => site.reasons === '', ms, ASK_EVERY_MS)
  if (!(await saysYes(REPAIR_AFTER_MS))) {
    steps.push('repair')
    repair(site)
    assert.ok(await saysYes(RECOVERY_MS), `${steps.join('; ')}; no, since ${site.reasons}`)
  }
  const [id, how] = [random.pick(NODE_IDS), random.pick(['stop', 'kill'] as const)]
  const failure = await site.failureWithout(id, how)
  assert.equal(failure, undefined, `${steps.join('; ')}; yes; machine ${id}: ${how}; ${failure}`)
  assert.deepEqual(history.violations, [])
}
