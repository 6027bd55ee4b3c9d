// Jobs with children in every simulated setup, through its faults and while it grows.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { OutboxJobs } from '@tsq/outbox'
import { SEED } from '@tsq/testing'

import { Admin, Queue } from '../../src/index.ts'
import { preload } from '../contract/simulated/preload.ts'
import { Process } from '../contract/simulated/process.ts'
import { type Kind, QUEUE_SETUPS, SETUPS, SimulatedSetup } from '../contract/simulated/setups.ts'

const DOCS = Array.from({ length: 8 }, (_, i) => `doc${i}`)
const PAGES = 12
const DEAD_PAGE = 5

async function inSetup(
  kind: Kind,
  play: (queue: Queue, setup: SimulatedSetup, process: Process) => Promise<void>,
  queueOptions = {},
): Promise<void> {
  await preload()
  const process = new Process(SEED)
  await process.run(async () => {
    await using setup = await SimulatedSetup.start(process, kind)
    const options = { connection: setup.queue, outbox: { db: setup.outbox } }
    await using queue = new Queue('jobs', {
      ...options,
      keepResults: true,
      attempts: 2,
      retry: '1s',
      ...queueOptions,
    })
    for (const event of ['error', 'warning', 'failed'] as const) queue.on(event, () => undefined)
    await play(queue, setup, process)
  })
}

function familyOf(id: string, count = PAGES, text = '') {
  const children = Array.from({ length: count }, (_, page) => ({
    name: 'page',
    data: { page, text },
  }))
  return { id, name: 'merge', children, allowFailedChildren: count > DEAD_PAGE }
}

/** Pages from `PAGES / 2` on wait for `opened`. */
function work(queue: Queue, opened: Promise<void>, isTorn = () => true): string[] {
  const merges: string[] = []
  queue.work(
    {
      page: async ({ data }) => {
        const { page } = data as { page: number }
        if (page === DEAD_PAGE && isTorn()) throw new Error('unreadable')
        if (page >= PAGES / 2) await opened
        return page
      },
      merge: async (job) => {
        merges.push(job.id)
        return (await job.children()).map(({ state, result }) => result ?? state)
      },
    },
    { concurrency: 200 },
  )
  return merges
}

async function resultOf(queue: Queue, id: string, { loop }: Process): Promise<unknown> {
  for (let seconds = 0; seconds < 120; seconds++) {
    const { state, result } = (await queue.find(id))!
    if (state === 'finished') return result
    await loop.sleep(1_000)
  }
  return assert.fail(`${id} has not finished`)
}

function mergedOf(count = PAGES): unknown[] {
  return Array.from({ length: count }, (_, page) => (page === DEAD_PAGE ? 'dead' : page))
}

function grow(setup: SimulatedSetup): Promise<void> {
  return setup.grow({ call: 'nodesAdded', partitions: 1 } as never)
}

async function restartNodes(setup: SimulatedSetup): Promise<void> {
  for (const [node, how] of (['kill', 'stop'] as const).entries())
    await setup.disturb({ call: 'nodeDown', node, how })
  await setup.disturb({ call: 'nodeUp' })
}

for (const [name, kind] of Object.entries(QUEUE_SETUPS)) {
  test(`${name}: each parent runs once, and sees all its children`, () =>
    inSetup(kind, async (queue, setup, process) => {
      for (const [at, id] of [...DOCS, 'cancelled'].entries()) {
        const transaction = at % 2 === 0 ? undefined : setup.outbox
        const { status } = await queue.add(id, { ...familyOf(id), transaction })
        assert.equal(status, transaction ? 'outbox' : 'added')
      }
      const { state, data, children } = (await queue.find('doc1'))!
      assert.deepEqual([state, data, children], ['outbox', 'doc1', { total: PAGES, ended: 0 }])
      await setup.relay()
      for (const id of DOCS) assert.equal((await queue.add(id, familyOf(id))).status, 'duplicate')
      assert.equal(await queue.cancel('cancelled'), 'cancelled')
      const { waiting, waitingForChildren } = await queue.counts()
      assert.deepEqual([waiting, waitingForChildren], [DOCS.length * PAGES, DOCS.length])

      let open!: () => void
      const merges = work(queue, new Promise((resolve) => (open = resolve)))
      await process.loop.sleep(10_000)
      if (kind.grows) await grow(setup)
      if (kind.hasFaults) await restartNodes(setup)
      for (const id of DOCS)
        assert.deepEqual((await queue.find(id))!.children, { total: PAGES, ended: PAGES / 2 }, id)
      assert.deepEqual(merges, [])
      open()
      for (const id of DOCS) assert.deepEqual(await resultOf(queue, id, process), mergedOf(), id)
      assert.deepEqual(merges.map(String).toSorted(), DOCS)
    }))
}

for (const name of ['restarting', 'node-down', 'growing', 'partitioned']) {
  test(`${name}: the parent of a dead child dies, and runs after that child's retry`, () =>
    inSetup(SETUPS[name]!, async (queue, setup, process) => {
      const docs = DOCS.slice(0, 4)
      for (const [at, id] of docs.entries()) {
        const transaction = at % 2 === 0 ? undefined : setup.outbox
        await queue.add(id, { ...familyOf(id), allowFailedChildren: false, transaction })
      }
      await setup.relay()
      let open!: () => void
      let isTorn = true
      const merges = work(queue, new Promise((resolve) => (open = resolve)), () => isTorn)
      await process.loop.sleep(10_000)
      if (SETUPS[name]!.grows) await grow(setup)
      if (SETUPS[name]!.hasFaults) await restartNodes(setup)
      open()
      const reason = { reason: 'dead', message: /child \w+ is dead: Error: unreadable/ }
      for (const id of docs) await assert.rejects(queue.result(id), reason)

      // The retries of the parents are stored before the fault, and judged after it.
      await queue.pause()
      for (const id of docs) assert.equal(await queue.retry(id), 'retried')
      if (SETUPS[name]!.hasFaults) await restartNodes(setup)
      await queue.resume()
      for (const id of docs) await assert.rejects(queue.result(id), reason)
      assert.deepEqual(merges, [])

      isTorn = false
      using admin = new Admin(setup.admin)
      await admin.returnDeadLetters('jobs', 'workers')
      const whole = Array.from({ length: PAGES }, (_, page) => page)
      for (const id of docs) assert.deepEqual(await queue.result(id), whole)
    }))
}

const DISTURBANCES = { restarting: restartNodes, 'node-down': restartNodes, growing: grow }

for (const [name, disturb] of Object.entries(DISTURBANCES)) {
  for (const state of ['dead', 'waiting for its rerun']) {
    test(`${name}: a parent that is ${state} keeps its children's results beyond keepFinished`, () =>
      inSetup(
        SETUPS[name]!,
        async (queue, setup, process) => {
          let isFailing = state === 'dead'
          await queue.add('doc', familyOf('doc', 3))
          queue.work({
            page: ({ data }) => (data as { page: number }).page,
            merge: async (job) => {
              if (isFailing) throw new Error('down')
              return (await job.children()).map((child) => child.result ?? child.state)
            },
          })
          await process.loop.sleep(5_000)
          isFailing = false
          await queue.pause()
          if (state !== 'dead') await queue.rerun('doc')
          await disturb(setup)
          await process.loop.sleep(60_000)
          if (state === 'dead') await queue.retry('doc')
          await queue.resume()
          assert.deepEqual(await resultOf(queue, 'doc', process), mergedOf(3))
        },
        { keepFinished: '30s' },
      ))
  }
}

for (const name of ['embedded', 'partitioned']) {
  test(`${name}: nsqd refuses an edit that would take a parent out of its family`, () =>
    inSetup(SETUPS[name]!, async (queue, setup, process) => {
      using admin = new Admin(setup.admin)
      const edit = async (id: string) => {
        const { id: ifId } = await admin.findMessage('jobs', { publishId: id })
        return (await admin.replace('jobs', id, '{}', { ifId })).result
      }
      for (const id of DOCS) {
        await queue.add(id, familyOf(id, 2))
        await assert.rejects(edit(id), /out of its family/)
      }
      await queue.add({}, { id: 'alone', delay: '1h' })
      assert.equal(await edit('alone'), 'replaced')
      work(queue, Promise.resolve())
      for (const id of DOCS) assert.deepEqual(await resultOf(queue, id, process), mergedOf(2))
    }))
}

test('a family of many NATS messages reaches its partition', () =>
  inSetup(SETUPS['partitioned']!, async (queue, _setup, process) => {
    await queue.add('large', familyOf('large', 400))
    for (const id of DOCS) await queue.add(id, familyOf(id))
    for (const id of DOCS) assert.equal((await queue.add(id, familyOf(id))).status, 'duplicate')
    work(queue, Promise.resolve())
    assert.deepEqual(await resultOf(queue, 'large', process), mergedOf(400))
    for (const id of DOCS) assert.deepEqual(await resultOf(queue, id, process), mergedOf())
  }))

test("nsqd turns on the settings that a child's options need, for a row in the outbox", () =>
  inSetup(SETUPS['restarting']!, async (queue, setup) => {
    await queue.ready()
    const children = [{ body: '1', headers_json: '{"##priority":"1"}' }]
    const body = JSON.stringify({ body: '0', children })
    const row = { action: 'add', id: 'doc', body, headers: { '##with_children': 'true' } } as const
    await new OutboxJobs('jobs', setup.outbox).write(undefined, [row])
    await setup.relay()
    using admin = new Admin(setup.admin)
    const { nodes } = await admin.channelSettings('jobs', 'workers')
    assert.equal(nodes[0]!.settings['priorities'], 'yes')
  }))

test('the code of a refusal says that nothing was changed', () =>
  inSetup(SETUPS['partitioned']!, async (queue, { queue: connection }) => {
    await using ordered = new Queue('ordered', { connection, keepResults: true, orderBy: 'key' })
    await assert.rejects(ordered.add({}, { ...familyOf('doc'), key: 'k' }), {
      code: 'NOT_SUPPORTED',
    })
    await queue.ready()
    await using changed = new Queue('jobs', { connection, settings: { ttl: 'soon' } })
    changed.on('error', () => undefined)
    await assert.rejects(changed.ready(), { code: 'INVALID_ARGUMENT', message: /INVALID_SETTING/ })
  }))

test('a transaction refuses what nsqd would refuse later', () =>
  inSetup(SETUPS['embedded']!, async (queue, { queue: connection, outbox: transaction }) => {
    const large = { ...familyOf('doc', 2, 'x'.repeat(600_000)), transaction }
    await assert.rejects(queue.add({}, large), /in the outbox they are one message/)
    const options = { connection, outbox: { db: transaction } }
    await using plain = new Queue('plain', options)
    await assert.rejects(plain.add({}, { children: [], transaction }), /needs keepResults/)
    await using ordered = new Queue('ordered', { ...options, keepResults: true, orderBy: 'key' })
    await assert.rejects(ordered.add({}, { children: [], transaction }), /without orderBy/)
    await queue.add({}, { ...familyOf('doc'), transaction })
    await assert.rejects(queue.update('doc', { data: 1 }), /out of its family/)
  }))
