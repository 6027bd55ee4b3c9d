// Jobs with children and a queue's schedules in Python and Go: through a kill of one node, and through a failover.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { NsqdProcess, until } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { buildDriver, type Fields, LANGUAGES, PATIENT } from './driver.ts'
import { Scene } from './scene.ts'
import { pick } from './stage.ts'

const OPTIONS = { timeout: 300_000 }
/** Enough that each node has some. */
const DOCS = Array.from({ length: 9 }, (_, i) => `doc-${i}`)
/** The one parent that does not accept its dead child. */
const STRICT = DOCS[0]
const CHILDREN = [
  { data: { to: 'page', result: 'text' } },
  { data: { to: 'page', error: 'unreadable' } },
  { data: { to: 'page', result: 'late' }, delayMs: 3_600_000 },
]

/** Leaves each parent waiting for one child, and a schedule running. Returns what follows the fault. */
async function begin(scene: Scene): Promise<() => Promise<void>> {
  const caller = scene.caller()
  const add = (id: string) =>
    caller.call<Fields>('add', {
      id,
      data: { to: 'merge', result: id },
      children: CHILDREN,
      allowFailedChildren: id !== STRICT,
    })
  const schedule = (id: string) =>
    caller.call('schedule', { id, cron: '* * * * * *', data: { to: `${id}@{{due_ms}}` } })
  const dueTimes = (): number[] =>
    worker
      .events('begin')
      .flatMap(({ subject }) => /^tick@(\d+)$/.exec(subject)?.[1] ?? [])
      .map(Number)

  for (const id of DOCS) assert.equal((await add(id))['duplicate'], false)
  for (const id of ['tick', 'removed']) assert.equal(await schedule(id), 'added')
  assert.equal(await caller.call('unschedule', { id: 'removed' }), 'removed')
  const worker = scene.worker(4)
  for (const id of DOCS) {
    const children = async () => (await caller.find(id))!['children'] as Fields
    await until(`two children of ${id}`, async () => (await children())['ended'] === 2, PATIENT)
  }
  await until('a run', () => dueTimes().length > 0, PATIENT)

  return async () => {
    const faultMs = Date.now()
    await until('a later run', () => dueTimes().some((dueMs) => dueMs > faultMs), PATIENT)
    assert.deepEqual(await caller.call('listSchedules'), ['tick'])
    assert.equal(await schedule('tick'), 'unchanged')
    assert.equal(await caller.call('unschedule', { id: 'tick' }), 'removed')
    assert.ok(worker.events('begin').every(({ subject }) => subject !== 'merge'))
    for (const id of DOCS) {
      assert.equal((await add(id))['duplicate'], true)
      const children = () => caller.call<Fields[]>('children', { id })
      await caller.call('promote', { id: (await children())[2]!['id'] })
      const wanted = id === STRICT ? { reason: 'dead' } : { result: id }
      assert.deepEqual(await caller.call('result', { id }), wanted)
      assert.deepEqual(
        (await children()).map((child) =>
          pick(child, 'parent', child['result'] ? 'result' : 'state'),
        ),
        ['text', 'dead', 'late'].map((outcome) => [id, outcome]),
      )
    }
    const isIdle = async (): Promise<boolean> =>
      pick(await caller.call<Fields>('counts'), 'waiting', 'running').every((count) => count === 0)
    await until('the last jobs', isIdle, PATIENT)
    await worker.stop()
    // A job that was running at the fault may have run twice, under its one id.
    const begun = new Map(worker.events('begin').map(({ id, subject }) => [id, subject]))
    const ticks = [...begun.values()].filter((subject) => subject.startsWith('tick@')).toSorted()
    const firstMs = Math.min(...dueTimes())
    assert.deepEqual(
      ticks,
      ticks.map((_, i) => `tick@${firstMs + i * 1_000}`),
    )
  }
}

async function playAround(
  t: TestContext,
  drivers: readonly string[][],
  nodes: readonly NsqdProcess[],
  fault: () => Promise<unknown>,
): Promise<void> {
  const ends = await Promise.all(drivers.map((driver) => begin(new Scene(t, driver, nodes))))
  await fault()
  await Promise.all(ends.map((end) => end()))
}

test('children and schedules outlast a kill of their node', OPTIONS, async (t) => {
  const drivers = await prepareOrSkip(t, () => Promise.all(LANGUAGES.map(buildDriver)))
  if (drivers === undefined) return
  await using nsqd = await NsqdProcess.start({ killsOnDispose: true, keepsPorts: true })
  await playAround(t, drivers, [nsqd], async () => {
    await nsqd.end('SIGKILL')
    await nsqd.restart()
  })
})

test('children and schedules outlast a failover', OPTIONS, async (t) => {
  const built = await prepareOrSkip(t, () =>
    Promise.all([buildNatsServer(), ...LANGUAGES.map(buildDriver)]),
  )
  if (built === undefined) return
  const [natsServer, ...drivers] = built
  await using cluster = await ReplicatedCluster.start({ natsServer, hasLookupd: false })
  await playAround(t, drivers, cluster.nodes, () => cluster.nodes[0]!.end('SIGKILL'))
})
