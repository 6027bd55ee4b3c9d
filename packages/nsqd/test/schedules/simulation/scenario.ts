// One random scenario: schedules publish to topics of every kind during faults and operator actions.

import type { ChannelName } from '@tsq/protocol'

import { ScheduleError } from '../../../src/schedules/error.ts'
import type { ScheduleDirectory } from '../../../src/schedules/directory.ts'
import type { Action } from '../../cluster/simulation/actions/action.ts'
import { FAULTS } from '../../cluster/simulation/actions/faults.ts'
import { drain, stop } from '../../cluster/simulation/actions/handovers.ts'
import { resize, restartUnselected } from '../../cluster/simulation/actions/operations.ts'
import { subscribeEverywhere, TOPIC } from '../../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../../cluster/simulation/node.ts'

const ACTION_COUNT = 4
const RECOVERY_MS = 240_000
const CHANNEL = 'workers' as ChannelName

/** By schedule. The partitioned topic's key changes with every run, and with it the owner. */
const TOPICS = { plain: 'plain', deduplicated: 'deduplicated', partitioned: TOPIC }
type Name = keyof typeof TOPICS
const NAMES = Object.keys(TOPICS) as Name[]

const definitionOf = (name: Name) => ({
  topic: TOPICS[name],
  body: '{"id":1,"key":{{due_ms}}}',
  every: '1s',
  missed: 'all',
  max_missed: 1_000,
})

/** Strikes the owner while a run is claimed, which a random time would rarely do. */
const midRun =
  (fault: Action): Action =>
  (cluster, _, ms) => {
    const { timeline, random } = cluster
    const name = random.pick(NAMES)
    const endMs = timeline.now + 3_000
    const check = (): void => {
      const { run } = JSON.parse(cluster.nats.schedules.values.get(name)!.value.toString())
      const owner =
        run && cluster.listening.find((one) => one.replication.coordinator?.leads(run.shard))
      if (owner)
        timeline.after(random.below(200), () => owner.isStopping || fault(cluster, owner, ms))
      else if (timeline.now < endMs) timeline.after(5, check)
    }
    check()
  }

/** As deployments do, on every node at once. */
const setAgain: Action = ({ listening, history, random }) => {
  const name = random.pick(NAMES)
  for (const node of listening) {
    node.schedules?.schedules.set({ name }, definitionOf(name)).then(
      ({ changed }) => changed && history.violations.push(`setting ${name} again changed it`),
      (error: Error) => error instanceof ScheduleError && history.violations.push(error.message),
    )
  }
}

const ACTIONS: Readonly<Record<string, Action>> = {
  ...FAULTS,
  ...Object.fromEntries(
    Object.entries(FAULTS).map(([name, one]) => [`${name}MidRun`, midRun(one)]),
  ),
  stop,
  drain,
  resize,
  restartUnselected,
  setAgain,
}

const isOpen = (node: SimulatedNode) => node.isListening && node.schedules !== undefined

export async function startWithSchedules(seed: number): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(seed)
  cluster.useLocalTopic()
  cluster.hasSchedules = true
  for (let i = 0; i < 3; i++) cluster.add()
  await cluster.timeline.until(() => cluster.nodes.every(isOpen), 10_000)
  return cluster
}

export const schedulesOf = (node: SimulatedNode): ScheduleDirectory => node.schedules!.schedules

/** Consumes a topic on every node. Returns the message ids of each due time, and adds to them. */
export function collect(cluster: SimulatedCluster, topic: string): Map<number, Set<string>> {
  const ids = new Map<number, Set<string>>()
  subscribeEverywhere(cluster, `${topic} ${CHANNEL}`, (_, send) => ({
    onMessage: (id, body) => {
      const dueMs = JSON.parse(body).key
      ids.set(dueMs, (ids.get(dueMs) ?? new Set<string>()).add(id))
      send(`FIN ${id}\n`)
    },
  }))
  return ids
}

export async function runScenario(seed: number): Promise<{ violations: string[]; runs: number }> {
  const cluster = await startWithSchedules(seed)
  const { random, timeline, history, nats } = cluster
  const dedupe = { dedupe_by: 'json:/id', dedupe_count: 1_000 }
  await cluster.change({ kind: 'set', values: dedupe }, TOPICS.deduplicated)
  const partitions = random.between(1, 3)
  await cluster.change({ kind: 'set', values: { ...dedupe, partitions, order_by: 'json:/key' } })
  const runs = []
  for (const name of NAMES) {
    await cluster.change({ kind: 'create', channel: CHANNEL }, TOPICS[name])
    const ids = collect(cluster, TOPICS[name])
    const setting = cluster.nodes.map((node) => schedulesOf(node).set({ name }, definitionOf(name)))
    const changes = (await timeline.wait(Promise.all(setting))).filter(({ changed }) => changed)
    // Nodes that write the same bytes cannot tell whose were stored, so each reports the change.
    // The schedule may have run before a response was made.
    const starts = new Set(
      changes.map(({ next, runs: count }) => Date.parse(next[0]!) - count * 1_000),
    )
    if (starts.size !== 1) history.violations.push(`${name} was created ${starts.size} times`)
    runs.push({ name, ids, firstMs: [...starts][0]! })
  }
  nats.trouble = random.pick([0, 0.002, 0.02])

  for (let i = 0; i < ACTION_COUNT; i++) {
    await timeline.pass(random.pick([500, 3_000, 9_000]) + random.below(1_000))
    const running = cluster.listening.filter(({ isStopping }) => !isStopping)
    if (running.length === 0) continue
    const owner = running.find(({ replication }) => replication.coordinator?.leads(0))
    const node = owner !== undefined && random.chance(0.7) ? owner : random.pick(running)
    const name = random.pick(Object.keys(ACTIONS))
    const ms = random.pick([1_000, 5_500, 9_000, 18_000])
    if (process.env['TSQ_TRACE']) console.log(Math.round(timeline.now), name, node.name, ms)
    ACTIONS[name]!(cluster, node, ms)
  }

  await timeline.pass(20_000)
  nats.trouble = 0
  const endMs = cluster.nodes[0]!.clock.wallMs()
  const missing = runs.map(({ name, ids, firstMs }) => () => {
    for (let ms = firstMs; ms < endMs; ms += 1_000) if (!ids.has(ms)) return `${name} lacks ${ms}`
    return undefined
  })
  await timeline.until(() => missing.every((find) => find() === undefined), RECOVERY_MS)
  const violations = [...history.violations, ...missing.flatMap((find) => find() ?? [])]
  for (const { name, ids, firstMs } of runs) {
    for (const [dueMs, all] of ids) {
      if (all.size > 1) violations.push(`${name} stored ${dueMs} as ${[...all].join(' and ')}`)
      if (dueMs < firstMs) violations.push(`${name} published ${dueMs}, before it was created`)
    }
  }
  return { violations, runs: runs.reduce((sum, { ids }) => sum + ids.size, 0) }
}
