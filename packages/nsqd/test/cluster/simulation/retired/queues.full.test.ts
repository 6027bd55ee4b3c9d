// A queue with six partitions gets one by itself and loses the others, while their leaders fail. One
// node gets the same calls, and must give the same replies and start each key's jobs in the same order.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { SERVER_DEFAULTS } from '@tsq/admin/queue-settings'
import { allPartitions } from '@tsq/cluster'
import { SEED } from '@tsq/testing'

import { SimulatedApi } from '../../../support/simulated-api.ts'
import { addOldNode } from '../../retired/support.ts'
import { CHANNEL, leaderOf } from '../../support.ts'
import { ACTIONS } from '../actions/index.ts'
import { QUEUE } from '../changes/world.ts'
import { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'
import { Client, type Received } from '../results/client.ts'
import { OneNode } from '../results/stages.ts'

const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 1)
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']
const SETTINGS = { max_attempts: 1, keep_results: true, dedupe_for: '20s' }
const idOf = ({ headers }: Received): string => headers['##id'] ?? 'child'

/** The calls of an application, and what it sees. */
class Application {
  readonly seen: unknown[] = []
  readonly #client: Client
  /** Only a queue without an order can have jobs with children. */
  readonly #isOrdered: boolean
  #leased: Received[] = []

  constructor(client: Client, isOrdered: boolean) {
    this.#isOrdered = isOrdered
    this.#client = client
  }

  async #add(id: string, more: object = {}): Promise<void> {
    const key = this.#isOrdered ? id[0] : undefined
    const call = { op: 'add', id, key, body: id, token: `t${this.seen.length}`, ...more }
    this.seen.push([id, (await this.#client.call(call)).result])
  }

  async #addEach(number: number, more?: object): Promise<void> {
    for (const key of KEYS) await this.#add(`${key}${number}`, more)
  }

  async #receiveEach(): Promise<Received[]> {
    const jobs: Received[] = []
    for (let left = 10; left > 0 && jobs.length < KEYS.length; left--)
      jobs.push(...(await this.#client.receive('15m')))
    return jobs.toSorted((a, b) => (idOf(a) < idOf(b) ? -1 : 1))
  }

  async #finish(job: Received): Promise<string> {
    const report = { result_json: JSON.stringify(idOf(job)) }
    return (await this.#client.respond('finish', job.token, report)).outcome
  }

  /** Leaves each key with a result or a dead letter, and with a running, a waiting and a delayed job. */
  async before(): Promise<void> {
    const client = this.#client
    const settings = { ...SETTINGS, order_by: this.#isOrdered ? 'key' : 'off' }
    const declaration = { settings, defaults: SERVER_DEFAULTS }
    await client.must(`PUT /channel/declare?${QUEUE}&queue=true`, declaration)
    await client.call({ op: 'schedule', id: 's', definition: { every: '24h', body: 'x' } })
    await this.#addEach(0)
    for (const [at, job] of (await this.#receiveEach()).entries())
      await (at % 2 === 0 ? this.#finish(job) : client.respond('requeue', job.token))
    await this.#addEach(1)
    this.#leased = await this.#receiveEach()
    await this.#addEach(2)
    await this.#addEach(4, { delay_ms: 3_000_000 })
    if (!this.#isOrdered) await this.#addEach(5, { children: [{ body: 'child' }] })
  }

  async after(pass: (ms: number) => Promise<void>): Promise<void> {
    const client = this.#client
    await this.#addEach(2)
    await this.#addEach(3)
    await this.#look()
    for (const job of this.#leased) this.seen.push(await this.#finish(job))
    await this.#work((this.#isOrdered ? 2 : 4) * KEYS.length)
    // The order of these steps in different partitions rests on the nodes' clocks.
    await pass(5_000)
    for (const key of KEYS) await client.call({ op: 'promote', id: `${key}4`, token: `p${key}` })
    await pass(1_000)
    await client.call({ op: 'retry', id: 'b0', token: 'retry' })
    await pass(1_000)
    await this.#addEach(6)
    await this.#work(2 * KEYS.length + 1)
    await this.#look()
  }

  async #work(count: number): Promise<void> {
    const started: string[] = []
    for (let left = 50; left > 0 && started.length < count; left--) {
      const jobs = await this.#client.receive()
      started.push(...jobs.map(idOf))
      for (const job of jobs) await this.#finish(job)
    }
    assert.equal(started.length, count, started.join())
    const byKey = started.toSorted((a, b) => a[0]!.localeCompare(b[0]!))
    this.seen.push((this.#isOrdered ? byKey : started.toSorted()).join())
  }

  async #look(): Promise<void> {
    const client = this.#client
    for (const id of KEYS.flatMap((key) => [0, 1, 4, 5].map((number) => key + number))) {
      const { state, result_json: result, children } = (await client.find(id)) ?? {}
      this.seen.push([id, state, result, children])
    }
    this.seen.push((await client.call({ op: 'counts' })).counts)
    this.seen.push((await client.call({ op: 'find_schedule', id: 's' })).schedule?.id)
  }

  async dropDeadLetters(): Promise<void> {
    for (const key of KEYS) await this.#client.call({ op: 'drop', id: `${key}0`, token: `d${key}` })
  }
}

function clientOf(cluster: SimulatedCluster): Client {
  const apis = new Map<SimulatedNode, SimulatedApi>()
  return new Client(cluster.timeline, async (line, body) => {
    const node = cluster.random.pick(cluster.listening.filter(({ isStopping }) => !isStopping))
    const api = apis.getOrInsertComputed(node, () => new SimulatedApi(node))
    const [method, target] = line.split(' ') as [string, string]
    const { status, text } = await api.request(method, target, body && JSON.stringify(body))
    return { status, body: text.startsWith('{') ? JSON.parse(text) : {} }
  })
}

async function migrate(
  t: TestContext,
  seed: number,
  isOrdered: boolean,
  expected: unknown[],
): Promise<void> {
  const cluster = new SimulatedCluster(seed)
  const { random, timeline } = cluster
  cluster.hasSchedules = true
  for (let i = 0; i < 3; i++) cluster.add()
  await timeline.until(() => cluster.listening.length === 3, 10_000)
  const layout = () => cluster.listening[0]!.coordinator.catalog.get('q')!.layout!
  const fail = (): void => {
    const node = leaderOf(cluster, random.pick(allPartitions(layout())).shard)
    if (node !== undefined) ACTIONS[random.pick(['kill', 'stop'])]!(cluster, node, 2_000)
  }
  const upgrade = addOldNode(t, cluster)
  const values = { partitions: 6, order_by: isOrdered ? 'key' : 'off', dedupe_by: 'id' }
  await cluster.change({ kind: 'set', values }, 'q')
  const application = new Application(clientOf(cluster), isOrdered)
  await application.before()
  const { generation } = layout()
  await timeline.pass(65_000)
  assert.deepEqual([layout().partitions.length, layout().generation], [6, generation])

  upgrade()
  assert.ok(await timeline.until(() => layout().resize !== undefined, 5_000, 1))
  timeline.after(random.pick([0, 20, 500]), fail)
  assert.ok(await timeline.until(() => layout().partitions.length === 1, 180_000, 100))
  await application.after((ms) => timeline.pass(ms))

  assert.deepEqual(application.seen, expected, `seed ${seed}`)

  await application.dropDeadLetters()
  await cluster.change({ kind: 'set', channel: CHANNEL, values: { keep_finished: '1s' } }, 'q')
  timeline.after(random.between(50_000, 90_000), fail)
  const logs = () =>
    cluster.listening.flatMap(({ broker }) => broker.find('q')!.parts.slice(1)).length
  const isPlain = () => allPartitions(layout()).length === 1 && logs() === 1
  assert.ok(await timeline.until(isPlain, 300_000, 1_000), JSON.stringify(layout()))
  assert.equal(layout().formerCounts, undefined)
  assert.deepEqual(cluster.history.violations, [])
}

for (const isOrdered of [true, false]) {
  const name = isOrdered ? 'an ordered queue' : 'a queue with parents'
  test(`${name} goes from six partitions to one like one node, in ${COUNT} scenarios`, async (t) => {
    const { client, timeline } = await OneNode.start(SEED)
    const oracle = new Application(client, isOrdered)
    await oracle.before()
    await oracle.after((ms) => timeline.pass(ms))
    for (let seed = SEED; seed < SEED + COUNT; seed++)
      await migrate(t, seed, isOrdered, oracle.seen)
  })
}
