// Results, progress and stopping in Python and Go: on one node, on two without replication, and through a failover.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { NsqdProcess, until } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { buildDriver, type Caller, type Fields, LANGUAGES, PATIENT } from './driver.ts'
import { FaultyProxy } from './proxy.ts'
import { Scene } from './scene.ts'
import { pick } from './stage.ts'

const HOUR_MS = 3_600_000
const OPTIONS = { concurrency: 3, timeout: 300_000 }

async function untilProgress(caller: Caller, id: string, progress: string): Promise<void> {
  const shows = async (): Promise<boolean> => (await caller.find(id))?.['progress'] === progress
  await until(`${id} shows its progress`, shows, PATIENT)
}

async function playResults(scene: Scene): Promise<void> {
  const caller = scene.caller()
  const result = (id: string, waitMs?: number): Promise<Fields> =>
    caller.call('result', { id, waitMs })
  await caller.add({ to: 'ann', result: { url: 'ü <a>' } }, { id: 'value' })
  await caller.add({ to: 'bob', resultBytes: 1_100_000 }, { id: 'large' })
  await caller.add({ to: 'cy', error: `${'x'.repeat(5_000)} the end` }, { id: 'dead' })
  await caller.add({ to: 'dee', ms: HOUR_MS, progress: 'half' }, { id: 'long' })
  assert.deepEqual(await result('value', 200), { reason: 'timeout' })
  assert.deepEqual(await result('none'), { reason: 'not_found' })

  const worker = scene.worker(2)
  assert.deepEqual(await result('value'), { result: { url: 'ü <a>' } })
  assert.deepEqual((await caller.find('value'))!['result'], { url: 'ü <a>' })
  assert.deepEqual(await result('large'), { reason: 'invalid_result' })
  await worker.logged('finished without its result')
  assert.deepEqual(await result('dead'), { reason: 'dead' })
  assert.match(String((await caller.find('dead'))!['error']), /x the end$/)

  await untilProgress(caller, 'long', 'half')
  const watching = scene.caller().call<Fields[]>('watch', { id: 'long', cancels: true })
  assert.deepEqual(await result('long'), { reason: 'cancelled' })
  const seen = (await watching).map((job) => pick(job, 'state', 'progress'))
  assert.deepEqual([seen[0], seen.at(-1)![0]], [['running', 'half'], 'cancelled'])
  await worker.seen('lost')
  await worker.stop()
  assert.equal(worker.events('begin').length, 4)
}

async function playAll(
  t: TestContext,
  drivers: readonly string[][],
  nodes: readonly NsqdProcess[],
): Promise<void> {
  await Promise.all(
    LANGUAGES.map((language, i) =>
      t.test(language, (own) => playResults(new Scene(own, drivers[i]!, nodes))),
    ),
  )
}

test('results on one node', OPTIONS, async (t) => {
  const drivers = await prepareOrSkip(t, () => Promise.all(LANGUAGES.map(buildDriver)))
  if (drivers === undefined) return
  await using nsqd = await NsqdProcess.start({ killsOnDispose: true })
  await playAll(t, drivers, [nsqd])
})

test('a wait stays with its job when it must watch again', OPTIONS, async (t) => {
  const drivers = await prepareOrSkip(t, () => Promise.all(LANGUAGES.map(buildDriver)))
  if (drivers === undefined) return
  await using nsqd = await NsqdProcess.start({ killsOnDispose: true })
  for (const driver of drivers) {
    for (const fault of [502, 'cut'] as const) {
      using proxy = await FaultyProxy.start(`http://${nsqd.httpAddress}`)
      const scene = new Scene(t, driver, [nsqd])
      const caller = scene.caller()
      await caller.add({ to: 'first' }, { id: 'a' })
      proxy.faultFor = async (path) => {
        if (path !== '/watch' || proxy.count(path) !== 2) return undefined
        await caller.call('cancel', { id: 'a' })
        await caller.add({ to: 'second' }, { id: 'a' })
        return fault
      }
      const wait = scene.caller({ urls: [proxy.url] }).call('result', { id: 'a', waitMs: 20_000 })
      assert.deepEqual(await wait, { reason: 'cancelled' })
    }
  }
})

test('results in a cluster, and through a failover', OPTIONS, async (t) => {
  const built = await prepareOrSkip(t, () =>
    Promise.all([buildNatsServer(), ...LANGUAGES.map(buildDriver)]),
  )
  if (built === undefined) return
  const [natsServer, ...drivers] = built
  await using cluster = await ReplicatedCluster.start({ natsServer, hasLookupd: false })
  await playAll(t, drivers, cluster.nodes)

  // Enough jobs that each node has some. The node that fails also has the watchers.
  const ids = Array.from({ length: 12 }, (_, i) => `job-${i}`)
  const prepare = async (driver: readonly string[]) => {
    const scene = new Scene(t, driver, cluster.nodes)
    const caller = scene.caller()
    await caller.add({ to: 'done', result: 'kept' }, { id: 'done' })
    for (const id of ids) await caller.add({ to: id, ms: HOUR_MS, progress: id }, { id })
    await caller.add({ to: 'late', result: 'late' }, { id: 'late', delayMs: HOUR_MS })
    const waits = scene.caller().call('results', { ids: ['late', ...ids] })
    scene.worker(2 * ids.length)
    assert.deepEqual(await caller.call('result', { id: 'done' }), { result: 'kept' })
    for (const id of ids) await untilProgress(caller, id, id)
    return { caller, waits }
  }
  const scenes = await Promise.all(drivers.map(prepare))
  await cluster.nodes[0]!.end('SIGKILL')
  await Promise.all(
    scenes.map(async ({ caller, waits }) => {
      for (const id of ids) await untilProgress(caller, id, id)
      for (const id of ids) assert.equal(await caller.call('cancelRunning', { id }), 'stopping')
      await caller.call('promote', { id: 'late' })
      assert.deepEqual(await waits, [
        { result: 'late' },
        ...ids.map(() => ({ reason: 'cancelled' })),
      ])
      assert.deepEqual(await caller.call('result', { id: 'done' }), { result: 'kept' })
    }),
  )
})
