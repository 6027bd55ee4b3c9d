// Runs one table of job calls against Node, Python and Go, on one node and in a cluster.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { NsqdProcess } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'
import { Queue } from 'tsq'

import { buildNatsServer } from '../../build.ts'
import { prepareOrSkip } from '../../skip.ts'
import { buildDriver, Caller, type Calls, type Fields, LANGUAGES, type TestJob } from '../driver.ts'
import { FaultyProxy } from '../proxy.ts'
import { pick } from '../stage.ts'
import { type Call, CALLS, type State, STATES, tableOf } from './cases.ts'
import { nodeCaller } from './node-caller.ts'

const HOUR_MS = 3_600_000

interface Page {
  readonly jobs: readonly Fields[]
  readonly next?: string | null
  readonly complete: boolean
}

/** The library calls the first node. The test stages jobs through the last. */
type Nodes = readonly NsqdProcess[]

/** A queue of its own, which one library reaches through a proxy. */
class Scene {
  readonly library: Calls
  readonly proxy: FaultyProxy
  readonly #nsqd: NsqdProcess
  readonly #topic: string

  /** @param driver undefined for Node. */
  static async open(
    t: TestContext,
    nodes: Nodes,
    driver: readonly string[] | undefined,
    keepsRecords: boolean,
  ): Promise<Scene> {
    const nsqd = nodes[0]!
    const topic = nsqd.uniqueTopicName()
    const proxy = await FaultyProxy.start(`http://${nsqd.httpAddress}`)
    let library: Calls
    if (driver === undefined) {
      const connection = { address: proxy.url, tcpAddress: nsqd.tcpAddress }
      const records = keepsRecords && { keepFinished: '1h' }
      const queue = new Queue(topic, { connection, retry: '1h..1h', ...records })
      t.after(() => queue.close())
      library = nodeCaller(queue)
    } else {
      const settings = keepsRecords ? { keep_finished: '1h' } : {}
      const config = { urls: [proxy.url], topic, retry: '1h..1h', settings }
      const caller = new Caller([...driver, JSON.stringify(config)])
      t.after(() => caller[Symbol.dispose]())
      library = caller
    }
    t.after(() => proxy[Symbol.dispose]())
    await library.call('find', { id: 'declares the queue' })
    return new Scene(library, proxy, nodes.at(-1)!, topic)
  }

  private constructor(library: Calls, proxy: FaultyProxy, nsqd: NsqdProcess, topic: string) {
    this.library = library
    this.proxy = proxy
    this.#nsqd = nsqd
    this.#topic = topic
  }

  /** Brings a job into a state. For one that needs a run, no other job may be waiting. */
  async stage(id: string, state: State): Promise<void> {
    if (state === 'absent') return
    const named = `topic=${this.#topic}&publish_id=${id}&cluster=true`
    const isDelayed = state === 'delayed' || state === 'cancelled'
    await this.#post(`/pub?topic=${this.#topic}&id=${id}${isDelayed ? '&defer=1h' : ''}`, {
      to: 'old',
    })
    if (state === 'cancelled') await this.#post(`/message/cancel?${named}`)
    if (isDelayed || state === 'waiting') return
    const { token, publish_id: received } = (await this.receive('20s'))[0]!
    assert.equal(received, id)
    if (state === 'following')
      await this.#post(`/message/replace?${named}&after_run=true`, {
        body: JSON.stringify({ to: 'next' }),
      })
    else if (state !== 'running')
      await this.#post({ finished: '/finish', dead: '/reject', retrying: '/requeue' }[state], {
        token,
      })
  }

  async receive(wait: string): Promise<Fields[]> {
    const fields = { topic: this.#topic, channel: 'workers', lease: '10m', wait }
    return (JSON.parse(await this.#post('/receive', fields)) as { messages: Fields[] }).messages
  }

  /** In whole hours from now, and 0 without a hold. */
  async heldHours(): Promise<number> {
    const { settings } = JSON.parse(await this.#nsqd.get(this.#settings)) as { settings: Fields }
    const untilMs = Date.parse(settings['hold_until'] as string)
    return untilMs > Date.now() ? Math.round((untilMs - Date.now()) / HOUR_MS) : 0
  }

  async holdAsOperator(untilMs: number): Promise<void> {
    const body = JSON.stringify({ hold_until: new Date(untilMs) })
    const { status, text } = await this.#nsqd.put(`${this.#settings}&cluster=true`, body)
    assert.equal(status, 200, text)
  }

  get #settings(): string {
    return `/topic/settings?topic=${this.#topic}&channel=workers`
  }

  /** In the form of the table. */
  async show(id: string): Promise<string> {
    const job = await this.library.call<Fields | null>('find', { id })
    if (job === null) return 'none'
    const jobs = job['running'] ? [job, job['running'] as Fields] : [job]
    return jobs.map(({ state, data }) => `${String(state)} ${(data as TestJob).to}`).join(', ')
  }

  async make(call: Call, id: string): Promise<unknown> {
    const data = { to: 'new' }
    if (call === 'replace' || call === 'reuse') {
      const option = call === 'replace' ? { replace: true } : { reuseId: true }
      return (await this.library.call<Fields>('add', { id, data, ...option }))['status']
    }
    return this.library.call(call, call === 'update' ? { id, data } : { id })
  }

  async #post(target: string, body: unknown = {}): Promise<string> {
    const { status, text } = await this.#nsqd.post(target, JSON.stringify(body))
    assert.equal(status, 200, `${target}: ${text}`)
    return text
  }
}

async function playTable(scene: Scene, keepsRecords: boolean, losesReplies: boolean) {
  const { proxy } = scene
  for (const state of STATES) for (const call of CALLS) await scene.stage(`${state}-${call}`, state)
  const seen: Record<string, unknown[]> = {}
  const expected: Record<string, unknown[]> = {}
  for (const [state, row] of Object.entries(tableOf(keepsRecords))) {
    for (const call of CALLS) {
      const id = `${state}-${call}`
      const [result, found = row.find] = row[call]
      const before = await scene.show(id)
      // An update reads the job before it replaces it.
      const reads = result === 'updated' ? [undefined] : []
      const isLost = losesReplies && found !== row.find
      // A plain add is a publish, which Node sends over TCP.
      const isPublish = call === 'reuse'
      proxy.fail(isLost ? { [isPublish ? '/pub' : '/calls']: [...reads, 'cut'] } : {})
      proxy.paths.length = 0
      const made = await scene.make(call, id)
      const requests = proxy.paths.filter((path) => /^\/(?:calls|message|dead)/.test(path))
      seen[id] = [before, made, requests.join(), await scene.show(id)]
      // A repeated replacement cannot tell whether the first has found a job.
      const word = isLost && call === 'replace' ? 'replaced' : result
      const length = isPublish ? 0 : 1 + reads.length + Number(isLost)
      const paths = Array.from({ length }, () => '/calls')
      expected[id] = [row.find, word, paths.join(), found]
    }
  }
  assert.deepEqual(seen, expected)
}

async function playCountsAndLists(scene: Scene): Promise<void> {
  const { library } = scene
  const startMs = Date.now()
  assert.equal(await library.call('recordsSince'), null)
  for (const state of ['running', 'retrying', 'finished', 'dead', 'delayed', 'waiting'] as const)
    await scene.stage(state, state)
  await library.call('add', { id: 'named', name: 'welcome', data: { to: 'ann' } })
  const counts = await library.call<Fields>('counts')
  assert.deepEqual(
    pick(counts, 'waiting', 'delayed', 'running', 'dead', 'finished'),
    [2, 2, 1, 1, 1],
  )
  const sinceMs = await library.call<number>('recordsSince')
  assert.ok(Math.abs(sinceMs - startMs) < HOUR_MS / 2, `records since ${sinceMs}`)

  const idsOf = async (options: Fields): Promise<unknown[][]> => {
    const pages: unknown[][] = []
    let after: string | null | undefined
    do {
      const page: Page = await library.call('list', { ...options, ...(after && { after }) })
      assert.equal(page.complete, true)
      pages.push(page.jobs.map(({ id }) => id))
      after = page.next
    } while (after)
    return pages
  }
  for (const [options, pages] of [
    [{ limit: 3 }, ['running retrying delayed', 'waiting named']],
    [{ state: 'waiting' }, ['waiting named']],
    [{ state: 'delayed' }, ['retrying delayed']],
    [{ state: 'running' }, ['running']],
    [{ state: 'dead' }, ['dead']],
    [{ state: 'finished' }, ['finished']],
    [{ name: 'welcome' }, ['named']],
    [{ where: 'json:/to=ann' }, ['named']],
    [{ where: 'json:/to=bob' }, ['']],
  ] as const)
    assert.deepEqual(
      [options, (await idsOf(options)).map((ids) => ids.join(' '))],
      [options, pages],
    )

  await library.call('pause')
  assert.equal(await library.call('isPaused'), true)
  await library.call('resume')
  assert.equal(await library.call('isPaused'), false)
}

async function playUpdates({ library }: Scene): Promise<void> {
  const id = 'trial'
  const updated = async (changes: Fields): Promise<unknown[]> => {
    assert.equal(await library.call('update', { id, ...changes }), 'updated')
    const job = await library.call<Fields>('find', { id })
    const due = job['state'] === 'delayed' ? job['due'] : 'now'
    return [...pick(job, 'data', 'name'), job['priority'] ?? 0, due]
  }
  await library.call('add', { id, name: 'n', data: { to: 'ann' }, priority: 3, delayMs: HOUR_MS })
  const { due } = await library.call<Fields>('find', { id })
  assert.deepEqual(await updated({ data: { to: 'bob' } }), [{ to: 'bob' }, 'n', 3, due])
  assert.deepEqual(await updated({ attempts: 2, retry: '1s' }), [{ to: 'bob' }, 'n', 3, due])
  assert.deepEqual(await updated({ priority: 0 }), [{ to: 'bob' }, 'n', 0, due])
  assert.deepEqual(await updated({ delayMs: 0, priority: -1 }), [{ to: 'bob' }, 'n', -1, 'now'])
}

async function playHolds(scene: Scene): Promise<void> {
  const { library } = scene
  const hours: number[] = []
  const hold = async (fields: Fields): Promise<void> => {
    await library.call('hold', fields)
    hours.push(await scene.heldHours())
  }
  await hold({ delayMs: 2 * HOUR_MS })
  await scene.stage('held', 'waiting')
  assert.deepEqual(await scene.receive('200ms'), [])
  await hold({ delayMs: HOUR_MS })
  await hold({ delayMs: 0 })
  await hold({ atMs: Date.now() + 3 * HOUR_MS })
  await hold({})
  assert.deepEqual(hours, [2, 2, 2, 3, 0])
  assert.equal((await scene.receive('20s')).length, 1)

  await scene.holdAsOperator(Date.now() + 5 * HOUR_MS)
  await assert.rejects(library.call('hold'), /an operator has set hold_until=/)
  assert.equal(await scene.heldHours(), 5)
}

const PLAYS: readonly [title: string, keepsRecords: boolean, (scene: Scene) => Promise<void>][] = [
  ['each call in each state', false, (scene) => playTable(scene, false, false)],
  ['the same with records', true, (scene) => playTable(scene, true, false)],
  ['the same if the reply to each change is lost', true, (scene) => playTable(scene, true, true)],
  ['counts, lists and pauses', true, playCountsAndLists],
  ['an update keeps what it does not change', false, playUpdates],
  ['the longest hold wins, and only an operator ends one of their own', false, playHolds],
]

async function playAll(t: TestContext, nodes: Nodes, drivers: readonly string[][]): Promise<void> {
  const plays = [...LANGUAGES, 'node'].flatMap((language, i) =>
    PLAYS.map(([title, keepsRecords, play]) =>
      t.test(`${language}: ${title}`, async (own) =>
        play(await Scene.open(own, nodes, drivers[i], keepsRecords)),
      ),
    ),
  )
  await Promise.all(plays)
}

const OPTIONS = { concurrency: 4, timeout: 600_000 }

test('job calls on one node', OPTIONS, async (t) => {
  const drivers = await prepareOrSkip(t, () => Promise.all(LANGUAGES.map(buildDriver)))
  if (drivers === undefined) return
  await using nsqd = await NsqdProcess.start({ killsOnDispose: true })
  await playAll(t, [nsqd], drivers)
})

test('job calls in a replicated cluster', OPTIONS, async (t) => {
  const built = await prepareOrSkip(t, () =>
    Promise.all([buildNatsServer(), ...LANGUAGES.map(buildDriver)]),
  )
  if (built === undefined) return
  const [natsServer, ...drivers] = built
  await using cluster = await ReplicatedCluster.start({ natsServer, hasLookupd: false })
  await playAll(t, cluster.nodes, drivers)
})
