// One machine's clock is wrong by two hours, and a partition changes its leader. Everything that depends on time must behave as
// if all clocks were right: ids, expiry, retention, due times, holds and schedules.

import type { ChannelName } from '@tsq/protocol'
import { START_WALL_MS } from '@tsq/testing/simulation'

import { schedulesOf } from '../../../schedules/simulation/scenario.ts'
import { leaderOf, publishTo } from '../../support.ts'
import { subscribeEverywhere, TOPIC } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'

const TWO_HOURS_MS = 7_200_000
const RECOVERY_MS = 30_000
/** The hold and the delay end after this long, when the cluster has recovered. */
const WAIT_MS = 60_000
/** Clocks that count as right differ a little, and a delivery takes time. */
const ERROR_MS = 2_000
const TICK_MS = 10_000
const TICKS = 'ticks'
const IDS = [1, 2, 3, 4]
const DEFERRED_ID = 5
/** Fills segments, since history is deleted by the segment. */
const PADDING = 'x'.repeat(5_000)

interface Stage {
  readonly cluster: SimulatedCluster
  /** The machine with the wrong clock. It is the leader or its successor. */
  readonly wrong: SimulatedNode
  readonly leader: SimulatedNode
  /** Sets that machine's clock right. */
  readonly correct: () => void
}

/** Each ends the leader's term. */
const EVENTS: Readonly<Record<string, (stage: Stage) => Promise<unknown>>> = {
  'the leader hands over': ({ cluster, leader }) => cluster.timeline.wait(leader.stop()),
  'the leader dies': async ({ leader }) => leader.kill(),
  async 'it is corrected while running'({ cluster: { timeline, random }, leader, correct }) {
    correct()
    await timeline.pass(random.pick([0, 3_000, 12_000]))
    await timeline.wait(leader.stop())
  },
  async 'it is corrected at a restart'({ cluster, wrong, leader, correct }) {
    await cluster.timeline.wait(wrong.stop())
    correct()
    await restart(cluster, [wrong])
    if (leader !== wrong) leader.kill()
  },
  'all stop and return': ({ cluster }) => restart(cluster, cluster.listening),
  async 'all stop, and the third returns late'({ cluster, wrong }) {
    const [right, late] = cluster.listening.filter((node) => node !== wrong)
    late!.kill()
    await restart(cluster, [wrong, right!])
    cluster.timeline.after(25_000, () => cluster.restart(late!))
  },
}

export interface Row {
  readonly aheadMs: number
  readonly on: 'leader' | 'successor'
  readonly since: 'its start' | 'a step'
  readonly event: string
}

export const ROWS: readonly Row[] = Object.keys(EVENTS).flatMap((event) =>
  [TWO_HOURS_MS, -TWO_HOURS_MS].flatMap((aheadMs) =>
    (['leader', 'successor'] as const).flatMap((on) =>
      (['its start', 'a step'] as const).map((since) => ({ aheadMs, on, since, event })),
    ),
  ),
)

/** Returns the violations. */
export async function runWrongClock(seed: number, row: Row): Promise<string[]> {
  const stage = await start(seed, row)
  const { cluster } = stage
  const { timeline, random } = cluster
  const { violations } = cluster.history
  const anyNode = () => random.pick(cluster.listening)
  const publishAll = async (): Promise<void> => {
    for (const id of IDS) {
      const isAcked = await publishTo(cluster, anyNode(), { id, key: id, padding: PADDING })
      if (!isAcked) violations.push(`refused: ${id}`)
    }
  }
  const endMs = Math.round(trueMs(cluster) + WAIT_MS)
  const hold = { hold_until: new Date(endMs).toISOString() }
  await cluster.change({ kind: 'set', channel: 'held' as ChannelName, values: hold })
  const schedule = { topic: TICKS, body: '{"id":{{due_ms}}}', every: '10s', missed: 'all' }
  await timeline.wait(schedulesOf(anyNode()).set({ name: TICKS }, schedule))
  const [prompt, held] = [record(cluster, `${TOPIC} prompt`), record(cluster, `${TOPIC} held`)]
  const ticks = record(cluster, `${TICKS} prompt`)
  await publishAll()
  const deferred = JSON.stringify({ id: DEFERRED_ID, key: DEFERRED_ID })
  anyNode()
    .connect({ onClosed: () => undefined })
    .send(`DPUB ${TOPIC} ${Math.round(endMs - trueMs(cluster))}\n`, deferred)
  await timeline.pass(random.between(1_000, 7_000))

  await EVENTS[row.event]!(stage)
  if (!(await timeline.until(() => leaderOf(cluster) !== undefined, RECOVERY_MS)))
    return ['no leader']
  await timeline.pass(3_000)
  await publishAll()
  await timeline.pass(endMs + 2 * ERROR_MS - trueMs(cluster))

  for (const [channel, arrivals] of Object.entries({ prompt, held })) {
    const ids = Array.from(arrivals.values(), ({ id }) => id).toSorted((a, b) => a - b)
    if (ids.join() !== [...IDS, DEFERRED_ID].join()) violations.push(`${channel}: ${ids.join()}`)
    for (const { id, atMs } of arrivals.values()) {
      if ((channel === 'held' || id === DEFERRED_ID) && Math.abs(atMs - endMs) > ERROR_MS)
        violations.push(`${channel}: ${id} is off by ${atMs - endMs} ms`)
    }
  }
  const runs = [...ticks.values()].toSorted((a, b) => a.id - b.id)
  const isOnTime = ({ id: dueMs, atMs }: Arrival, i: number): boolean =>
    dueMs === runs[0]!.id + i * TICK_MS && atMs > dueMs - ERROR_MS && atMs < dueMs + RECOVERY_MS
  if (runs.length < WAIT_MS / TICK_MS || !runs.every(isOnTime))
    violations.push(`schedule: ${JSON.stringify(runs.slice(0, 8))}`)
  const { log } = leaderOf(cluster)!.coordinator.shards.led.get(0)!.find(TOPIC)!
  const [oldest] = log.segmentsBelow(Infinity)
  if (oldest?.firstSequence !== 1) violations.push('history was deleted')
  return violations
}

/** The first node becomes the leader, and the second its successor. */
async function start(seed: number, { aheadMs, on, since }: Row): Promise<Stage> {
  const cluster = new SimulatedCluster(seed)
  cluster.useLocalTopic()
  const { timeline, clocksAheadMs } = cluster
  const wrongId = on === 'leader' ? 1 : 2
  cluster.hasSchedules = true
  if (since === 'its start') clocksAheadMs.set(wrongId, aheadMs)
  for (const id of [1, 2, 3]) cluster.add(id, undefined, { replicateStandby: id === 2 })
  await timeline.until(() => cluster.listening.length === 3, 10_000)
  const wrong = cluster.nodes[wrongId - 1]!
  if (since === 'a step') wrong.clock.shiftWall(aheadMs)
  clocksAheadMs.set(wrongId, aheadMs)

  let isPlacing = true
  for (const { coordinator } of cluster.nodes.slice(1)) {
    coordinator.shards.standsDown = () => isPlacing
    coordinator.peers.announce()
  }
  const keys = { order_by: 'json:/key', dedupe_by: 'json:/id', dedupe_count: 1_000 }
  const times = { dedupe_for: '1h', retain_for: '1h', ttl: '1h' }
  await cluster.change({ kind: 'set', values: { partitions: 1, ...keys, ...times } })
  for (const [topic, channel] of [
    [TOPIC, 'prompt'],
    [TOPIC, 'held'],
    [TICKS, 'prompt'],
  ]) {
    await cluster.change({ kind: 'create', channel: channel as ChannelName }, topic)
  }
  isPlacing = false
  await timeline.pass(3_000)
  const correct = (): void => {
    wrong.clock.shiftWall(-aheadMs)
    clocksAheadMs.clear()
  }
  return { cluster, wrong, leader: leaderOf(cluster)!, correct }
}

async function restart(cluster: SimulatedCluster, nodes: readonly SimulatedNode[]): Promise<void> {
  const { timeline, random } = cluster
  for (const node of nodes) node.kill()
  const count = cluster.listening.length + nodes.length
  for (const node of nodes) timeline.after(random.below(2_000), () => cluster.restart(node))
  await timeline.until(() => cluster.listening.length === count, RECOVERY_MS)
}

const trueMs = ({ timeline }: SimulatedCluster): number => START_WALL_MS + timeline.now

interface Arrival {
  readonly id: number
  readonly atMs: number
}

/** Consumes a channel. Returns the first arrivals by message id, so a message that was stored twice has two. */
export function record(cluster: SimulatedCluster, target: string): Map<string, Arrival> {
  const arrivals = new Map<string, Arrival>()
  subscribeEverywhere(cluster, target, (_, send) => ({
    onMessage: (messageId, body) => {
      if (!arrivals.has(messageId))
        arrivals.set(messageId, { id: JSON.parse(body).id, atMs: trueMs(cluster) })
      send(`FIN ${messageId}\n`)
    },
  }))
  return arrivals
}
