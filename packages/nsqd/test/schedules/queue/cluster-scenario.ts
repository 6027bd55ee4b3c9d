// One random scenario: a partitioned queue's schedules are added, run and removed during faults and resizes.

import type { ChannelName, JobReply } from '@tsq/protocol'

import type { Action } from '../../cluster/simulation/actions/action.ts'
import { FAULTS } from '../../cluster/simulation/actions/faults.ts'
import { drain, stop } from '../../cluster/simulation/actions/handovers.ts'
import { resize } from '../../cluster/simulation/actions/operations.ts'
import { subscribeEverywhere, TOPIC } from '../../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../../cluster/simulation/node.ts'
import { SimulatedApi } from '../../support/simulated-api.ts'
import { EVERY_SECOND, YEARLY } from './lone-queue.ts'

const ACTION_COUNT = 4
const RECOVERY_MS = 240_000
/** The nodes' clocks differ by less. */
const SKEW_MS = 1_000
const ACTIONS: Readonly<Record<string, Action>> = { ...FAULTS, stop, drain, resize }

export async function runClusterScenario(
  seed: number,
): Promise<{ violations: string[]; runs: number }> {
  const cluster = new SimulatedCluster(seed)
  const { random, timeline, history, nats } = cluster
  const { violations } = history
  const apis = new Map<SimulatedNode, SimulatedApi>()
  // A node answers the others' calls only once it has its routes.
  const add = cluster.add.bind(cluster)
  cluster.add = (...args) => {
    const node = add(...args)
    apis.set(node, new SimulatedApi(node))
    return node
  }
  cluster.hasSchedules = true
  cluster.standbyChance = 0.5
  for (let i = 0; i < 3; i++) cluster.add()
  await timeline.until(() => cluster.listening.length === 3, 10_000)
  const order = random.chance(0.5) && { order_by: 'json:/name' }
  const values = { dedupe_by: 'id', track_ids: 'yes', dedupe_for: '1h', ...order }
  await cluster.change({ kind: 'set', values: { ...values, partitions: random.between(1, 3) } })
  await cluster.change({ kind: 'create', channel: 'workers' as ChannelName })

  /** By schedule and due time, the ids of the jobs. */
  const jobs = new Map<string, Map<number, Set<string>>>()
  subscribeEverywhere(cluster, `${TOPIC} workers`, (_, send) => ({
    onMessage: (id, body) => {
      const { name, due } = JSON.parse(body)
      const ofName = jobs.get(name)!
      ofName.set(due, (ofName.get(due) ?? new Set<string>()).add(id))
      send(`FIN ${id}\n`)
    },
  }))
  const sleep = (ms: number) => new Promise<void>((resolve) => timeline.after(ms, resolve))
  const wallMs = (): number => cluster.nodes[0]!.clock.wallMs()
  let tokens = 0

  /** Repeats a call on any node until it has an answer. */
  async function ask(call: object, isChange = true) {
    const token = isChange ? String(++tokens) : undefined
    const body = JSON.stringify({ calls: [{ topic: TOPIC, token, ...call }] })
    for (;;) {
      const api =
        cluster.listening.length > 0 ? apis.get(random.pick(cluster.listening)) : undefined
      const response = await Promise.race([api?.request('POST', '/calls', body), sleep(35_000)])
      const reply: JobReply | undefined =
        response?.status === 200 ? JSON.parse(response.text).replies[0] : undefined
      if (reply?.outcome === 'refused') violations.push(`${reply.code} ${reply.detail}`)
      else if (reply !== undefined && reply.outcome !== 'unknown') return reply
      await sleep(500)
    }
  }

  const lives = new Map<string, { fromMs: number; untilMs?: number }>()
  async function create(name: string): Promise<void> {
    jobs.set(name, new Map())
    const definition = { ...EVERY_SECOND, body: `{"name":"${name}","due":{{due_ms}}}` }
    const { result } = await ask({ op: 'schedule', id: name, definition })
    if (result !== 'added') violations.push(`${name} was ${result}`)
    lives.set(name, { fromMs: wallMs() })
  }
  async function remove(name: string): Promise<void> {
    const { result } = await ask({ op: 'unschedule', id: name })
    if (result !== 'removed') violations.push(`${name} was ${result}`)
    lives.get(name)!.untilMs = wallMs()
  }
  await timeline.wait(ask({ op: 'schedule', id: 'dormant', definition: YEARLY }))
  // These change nothing. A stalled node delivers an attempt of each after all the faults.
  const stale = [
    { op: 'schedule', id: 'gone', definition: YEARLY, token: 'stale' },
    { op: 'unschedule', id: 'a', token: 'stale' },
  ]
  await timeline.wait(ask({ op: 'schedule', id: 'gone', definition: YEARLY }))
  for (const call of stale) await timeline.wait(ask(call))
  await timeline.wait(ask({ op: 'unschedule', id: 'gone' }))
  await timeline.wait(Promise.all(['a', 'b', 'c'].map(create)))
  nats.trouble = random.pick([0, 0.002, 0.02])

  const calls: Promise<unknown>[] = []
  for (let i = 0; i < ACTION_COUNT; i++) {
    await timeline.pass(random.pick([500, 3_000, 9_000]))
    const running = cluster.listening.filter(({ isStopping }) => !isStopping)
    if (running.length === 0) continue
    const owner = running.find(({ broker }) =>
      broker.find(TOPIC)?.parts.some((one) => one.schedules),
    )
    const node = owner !== undefined && random.chance(0.7) ? owner : random.pick(running)
    const name = `short${i}`
    calls.push(
      create(name)
        .then(() => sleep(random.below(4_000)))
        .then(() => remove(name)),
    )
    // Most faults strike while a run is being stored.
    await timeline.pass(1_000 - (node.clock.wallMs() % 1_000) + random.below(25))
    const action = random.pick(Object.keys(ACTIONS))
    const ms = random.pick([1_000, 5_500, 9_000, 18_000])
    if (process.env['TSQ_TRACE']) console.log(Math.round(timeline.now), action, node.name, ms)
    if (node.isListening && !node.isStopping) ACTIONS[action]!(cluster, node, ms)
  }

  await timeline.pass(20_000)
  nats.trouble = 0
  let listed: string | undefined
  void Promise.all([...calls, ...stale.map((call) => ask(call))])
    .then(() => ask({ op: 'list_schedules' }, false))
    .then(({ schedule_page: page }) => (listed = page!.schedules.map(({ id }) => id).join()))
  await timeline.until(() => listed !== undefined, RECOVERY_MS)
  if (listed !== 'a,b,c,dormant') violations.push(`the queue has ${listed}`)
  const endMs = wallMs()
  const missing = (): string[] =>
    ['a', 'b', 'c'].flatMap((name) => {
      for (
        let ms = Math.ceil(lives.get(name)!.fromMs / 1_000) * 1_000 + SKEW_MS;
        ms < endMs;
        ms += 1_000
      )
        if (!jobs.get(name)!.has(ms)) return `${name} lacks ${ms}`
      return []
    })
  await timeline.until(() => missing().length === 0, RECOVERY_MS)
  violations.push(...missing())
  let runs = 0
  for (const [name, ofName] of jobs) {
    runs += ofName.size
    for (const [dueMs, ids] of ofName) {
      if (ids.size > 1) violations.push(`${name} stored ${dueMs} as ${[...ids].join(' and ')}`)
      if (dueMs > (lives.get(name)?.untilMs ?? Infinity) + SKEW_MS)
        violations.push(`${name} ran for ${dueMs}, after its removal`)
    }
  }
  return { violations, runs }
}
