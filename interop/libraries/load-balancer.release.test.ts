// The libraries add and run the jobs of an ordered queue on three machines, with their default
// options: behind HAProxy, behind nginx, and with the address of every node.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { TempFolder } from '@tsq/testing'
import { Network, ReplicatedCluster } from '@tsq/testing/cluster'

import { balancerMissing, type BalancerName, BALANCERS } from '../balancers/balancer.ts'
import { haproxyConfig, nginxConfig } from '../balancers/configs.ts'
import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { buildDriver, Caller, LANGUAGES, WorkerProcess } from './driver.ts'

const ROUTES = [...BALANCERS, 'addresses'] as const
/** In the clients' own network namespace. */
const ADDRESSES = { haproxy: '127.0.0.1:8001', nginx: '127.0.0.1:8002' }
const KEYS = 18
/** Longer than a lease, so that such a job spans a restart and needs its renewals. */
const LONG_MS = 17_000
const MAX_PAUSE_MS = 30_000
const SILENT_MS = 40_000
const STUCK_MS = 120_000

/** One queue, with a caller and a worker in each language. */
class Application {
  readonly name: string
  readonly callers: Caller[]
  readonly workers: WorkerProcess[]
  /** By key, how many jobs were added. */
  readonly #added = Array.from({ length: KEYS }, () => 0)

  constructor(name: string, urls: string[], drivers: string[][], file: string) {
    const config = { topic: name, urls, orderBy: 'key' }
    const working = JSON.stringify({ ...config, concurrency: 5 })
    this.name = name
    this.callers = drivers.map((driver) => new Caller([...driver, JSON.stringify(config)]))
    this.workers = drivers.map((driver) => new WorkerProcess([...driver, working], file))
  }

  /** Adds a job for each key. */
  async addRound(longKeys = 0): Promise<void> {
    const adds = this.#added.map((round, key) => {
      const job = { to: `${key}/${round}`, ms: key < longKeys ? LONG_MS : 50 }
      this.#added[key] = round + 1
      return this.callers[key % this.callers.length]!.add(job, { key: `customer-${key}` })
    })
    await Promise.all(adds)
  }

  /** Has one language find and cancel what another has added. */
  async cancelSome(): Promise<void> {
    for (const [i, caller] of [...this.callers, ...this.callers].entries()) {
      const other = this.callers[(i + 1) % this.callers.length]!
      const { id } = await caller.add({ to: 'never' }, { key: `other-${i}`, delayMs: 3_600_000 })
      assert.equal((await other.find(id))?.['state'], 'delayed')
      assert.equal(await other.cancel(id), true)
    }
  }

  /**
   * A job may begin only after the one before it has ended. After a crash a key may go back to its
   * last checkpoint, and must then run every job from there.
   *
   * @param sinceMs from when to measure the longest time in which a key has made no progress.
   */
  verdict(sinceMs: number) {
    const keys = this.#added.map(() => ({ done: 0, begun: 0, next: 0, atMs: sinceMs }))
    const violations: string[] = []
    const languages = new Set<string>()
    let [repeats, pauseMs] = [0, 0]
    for (const { event, language, subject, atMs } of this.workers[0]!.events()) {
      const [index, round] = subject.split('/').map(Number) as [number, number]
      const key = keys[index]!
      if (atMs > sinceMs) languages.add(language)
      if (event === 'end' && round >= key.done) {
        pauseMs = Math.max(pauseMs, atMs - key.atMs)
        key.atMs = Math.max(atMs, sinceMs)
        key.done = round + 1
      } else if (event === 'begin') {
        if (round > Math.min(key.next, key.done)) violations.push(`${subject} has begun too early`)
        if (round < key.begun) repeats += 1
        key.next = round + 1
        key.begun = Math.max(key.begun, round + 1)
      }
    }
    const isDone = keys.every(({ done }, index) => done === this.#added[index])
    return {
      isDone,
      jobs: KEYS * this.#added[0]!,
      violations,
      repeats,
      pauseMs,
      languages: languages.size,
    }
  }
}

async function startBalancer(name: BalancerName, cluster: ReplicatedCluster, folder: TempFolder) {
  const file = folder.at(`${name}.conf`)
  const configOf = name === 'nginx' ? nginxConfig : haproxyConfig
  writeFileSync(file, await configOf(ADDRESSES[name], cluster.nodes))
  const args =
    name === 'nginx' ? ['-p', folder.path, '-c', file, '-e', 'stderr'] : ['-db', '-f', file]
  return new WorkerProcess(
    cluster.clientLocation.commandFor([name, ...args]),
    folder.at(`${name}.log`),
  )
}

/** Adds jobs until the event is over, waits for them all, and checks their order and their pauses. */
async function during(
  t: TestContext,
  cluster: ReplicatedCluster,
  applications: readonly Application[],
  event: () => Promise<unknown>,
): Promise<void> {
  const startMs = Date.now()
  const state = { isOver: false }
  const load = async (application: Application): Promise<void> => {
    while (!state.isOver) await Promise.all([application.addRound(), sleep(1_000)])
    await application.addRound()
    await cluster.until('all jobs have run', () => application.verdict(startMs).isDone, STUCK_MS)
    t.diagnostic(`${application.name}: ${JSON.stringify(application.verdict(startMs))}`)
  }
  const happening = sleep(1_000)
    .then(event)
    .finally(() => (state.isOver = true))
  await cluster.withLogs(() => Promise.all([happening, ...applications.map(load)]))
  for (const application of applications) {
    const { violations, pauseMs, languages } = application.verdict(startMs)
    assert.deepEqual([violations, languages], [[], LANGUAGES.length], application.name)
    assert.ok(pauseMs <= MAX_PAUSE_MS, `${application.name}: a key has paused for ${pauseMs} ms`)
  }
}

/** A replicated topic needs one address, with or without partitions. */
async function consumeTopics(cluster: ReplicatedCluster, driver: string[], folder: TempFolder) {
  for (const settings of [{ partitions: 6, order_by: 'key', dedupe_by: 'id' }, undefined]) {
    const topic = cluster.nodes[0]!.uniqueTopicName()
    const config = { topic, urls: [`http://${ADDRESSES.nginx}`] }
    using caller = new Caller([...driver, JSON.stringify(config)])
    await caller.declare('audit', settings)
    for (const node of cluster.nodes) await node.publish(topic, 'one')
    const consuming = JSON.stringify({ ...config, channel: 'audit' })
    using consumer = new WorkerProcess([...driver, consuming], folder.at(topic))
    await consumer.seen('message', 3)
    await consumer.stop()
    assert.doesNotMatch(consumer.output, /its own messages/)
  }
}

const skip = BALANCERS.map(balancerMissing).find(Boolean) ?? false

test(
  'the libraries lose and reorder nothing on three machines',
  { skip, timeout: 600_000 },
  async (t) => {
    const built = await prepareOrSkip(t, () =>
      Promise.all([buildNatsServer(), ...LANGUAGES.map(buildDriver)]),
    )
    if (built === undefined) return
    const created = Network.create()
    if (typeof created === 'string') {
      t.skip(created)
      return
    }
    const [natsServer, ...commands] = built
    using network = created
    using folder = new TempFolder('libraries')
    await using cluster = await ReplicatedCluster.start({ natsServer, network })
    const drivers = commands.map((command) => [...cluster.clientLocation.commandFor(command)])
    const all = cluster.nodes.map(({ httpAddress }) => `http://${httpAddress}`)
    const processes: Disposable[] = []
    t.after(() => processes.forEach((one) => one[Symbol.dispose]()))
    const applications: Application[] = []
    for (const route of ROUTES) {
      if (route !== 'addresses') processes.push(await startBalancer(route, cluster, folder))
      const urls = route === 'addresses' ? all : [`http://${ADDRESSES[route]}`]
      // The first declaration creates the cluster's shards, and the balancer has yet to probe.
      const patient = { topic: route, urls, orderBy: 'key', timeoutMs: STUCK_MS }
      using first = new Caller([...drivers.at(-1)!, JSON.stringify(patient)])
      assert.equal(await first.find('unknown'), null)
      const application = new Application(route, urls, drivers, folder.at(route))
      processes.push(...application.callers, ...application.workers)
      applications.push(application)
      await application.addRound()
    }
    // Nodes balance their shards, so once there are other topics, one may lead none of the queues.
    const allLead = async (): Promise<boolean> => {
      const { topics } = await cluster.nodes[0]!.stats('&include_clients=false')
      const leaders = topics.flatMap(({ partitions = [] }) => partitions.map((one) => one.leader))
      return cluster.nodes.every(({ httpAddress }) => leaders.includes(httpAddress))
    }
    await cluster.until('all nodes lead', allLead, STUCK_MS)
    for (const application of applications) await application.cancelSome()

    await t.test('with other topics', async () => {
      await Promise.all(drivers.slice(1).map((driver) => consumeTopics(cluster, driver, folder)))
    })
    await t.test('through a rolling restart', async (own) => {
      for (const application of applications) await application.addRound(3)
      await during(own, cluster, applications, async () => {
        for (const node of cluster.nodes) {
          await node.end('SIGTERM')
          await node.restart()
          await cluster.until(
            'it is back',
            async () => (await node.replication())?.state === 'open',
          )
          await cluster.until('all nodes lead', allLead, STUCK_MS)
        }
      })
      for (const one of applications) assert.equal(one.verdict(0).repeats, 0, one.name)
    })
    await t.test('while a machine is silent', async (own) => {
      await during(own, cluster, applications, async () => {
        const [leader] = await cluster.leaders('haproxy')
        cluster.isolate(leader!, { fromClients: true })
        await sleep(SILENT_MS)
      })
      await Promise.all(applications.map((application) => application.cancelSome()))
    })
    await Promise.all(applications.flatMap(({ workers }) => workers.map((worker) => worker.stop())))
  },
)
