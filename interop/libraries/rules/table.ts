// The rules by which no id swallows other work and no known failure counts as a success, against each call and language.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import type { Fields } from '../driver.ts'
import { type Cell, type WayIn, WAYS_IN } from './cell.ts'

/** The languages that have a call. */
type Row = Readonly<Record<string, readonly WayIn[]>>

export interface Rule {
  readonly rule: string
  /** The cells that the walk plays. */
  readonly calls?: Row
  readonly play?: (cell: Cell) => Promise<void>
  /** For a call that needs PostgreSQL, Django or a command: the file and the name of its own test. */
  readonly elsewhere?: Readonly<Record<string, readonly [file: string, test: string]>>
}

const ALL = WAYS_IN
const LIBRARIES = WAYS_IN.filter((wayIn) => wayIn !== 'http')

const STORES: Row = { add: ALL, addBulk: ALL, publish: ALL }
/** `/pub/batch` takes no option of a job. */
const ADDS: Row = { add: ALL, addBulk: LIBRARIES }
const BY_ID: Row = {
  find: ALL,
  cancel: ALL,
  promote: ALL,
  retry: ALL,
  drop: ALL,
  rerun: ALL,
  update: LIBRARIES,
  result: LIBRARIES,
  watch: LIBRARIES,
}

const HOUR_MS = 3_600_000
const JULY = { to: 'july' }
const AUGUST = { to: 'august' }
const ODD_IDS = ['17', ' a,b ', 'a/b?c=d&e#f%20+', '0a10010000000007', 'é😀"\\', 'x'.repeat(256)]

async function open(cell: Cell): Promise<void> {
  if (cell.call === 'publish') await cell.join('workers')
  else await cell.declare()
}

async function assertStored(cell: Cell, expected: unknown[]): Promise<void> {
  const stored = (await cell.receive()).map(({ data }) => data)
  assert.deepEqual(stored, expected)
}

/** Stores July, and then a second message with its id, which must be a duplicate. */
async function assertDuplicate(cell: Cell, second: Fields): Promise<void> {
  await open(cell)
  await cell.store({ id: 'report', data: JULY })
  const added = await cell.store({ id: 'report', ...second })
  // Node has only the status, and the drivers report that only for a replacement or a reused id.
  if (cell.call !== 'publish') assert.ok(added!.duplicate || added!.status === 'duplicate')
  await assertStored(cell, [JULY])
}

async function addFamily(cell: Cell, options: Fields = {}): Promise<void> {
  await cell.declare({ keep_finished: '1h', keep_results: true })
  await cell.store({ id: 'parent', data: JULY, children: [{ data: AUGUST }], ...options })
}

/** Makes the cell's call, and returns the state or the word with which it answers. */
async function answerOf(cell: Cell, id: string): Promise<unknown> {
  const changes = cell.call === 'update' && { data: AUGUST }
  const answer = await cell.library.call<unknown>(cell.call, { id, ...changes })
  if (cell.call === 'find') return (answer as Fields | null)?.['state']
  if (cell.call === 'watch') return (answer as Fields[]).at(-1)?.['state']
  return cell.call === 'result' ? ((answer as Fields)['reason'] ?? 'finished') : answer
}

/** For each call: how its job must have ended, if at all, and the answer once the call has found it. */
const FOUND: Readonly<Record<string, readonly ['/finish' | '/reject' | undefined, unknown]>> = {
  find: [undefined, 'delayed'],
  cancel: [undefined, true],
  promote: [undefined, 'promoted'],
  update: [undefined, 'updated'],
  retry: ['/reject', 'retried'],
  drop: ['/reject', 'dropped'],
  rerun: ['/finish', 'added'],
  result: ['/finish', 'finished'],
  watch: ['/finish', 'finished'],
}

/** The calls that do not answer `finished_or_removed` for an expired job. Only `result` needs records. */
const GONE: Readonly<Record<string, unknown>> = { cancel: false, result: 'expired' }

export const RULES: readonly Rule[] = [
  {
    rule: 'the same content under a taken id is a duplicate',
    calls: STORES,
    play: (cell) => assertDuplicate(cell, { data: JULY }),
  },
  {
    rule: 'other content under a taken id is refused, with the ways out',
    calls: STORES,
    async play(cell) {
      await open(cell)
      await cell.store({ id: 'report', data: JULY })
      const refusal = { code: 'ID_TAKEN', message: /skip_?if_?taken/i }
      await assert.rejects(cell.store({ id: 'report', data: AUGUST }), refusal)
      await assertStored(cell, [JULY])
    },
    elsewhere: {
      'a row in the outbox': ['e2e/jobs/outbox.test.ts', 'a row whose id is taken is set aside'],
      "Django's enqueue": ['clients/python/tests/test_django.py', 'test_a_repeated_enqueue_has'],
      'the web UI': [
        'packages/tsq/test/pub/web-ui.full.test.ts',
        'its id belongs to other content',
      ],
    },
  },
  {
    rule: 'other content is a duplicate if the caller has asked to skip',
    calls: STORES,
    play: (cell) => assertDuplicate(cell, { data: AUGUST, skipIfTaken: true }),
  },
  {
    rule: "other content is a duplicate if it reuses a pending job's id",
    calls: ADDS,
    play: (cell) => assertDuplicate(cell, { data: AUGUST, reuseId: true }),
  },
  {
    rule: 'other content is a duplicate if dedupe_by names a field',
    calls: { publish: ALL },
    async play(cell) {
      await cell.set({ dedupe_by: 'json:/n' })
      await open(cell)
      for (const data of [JULY, AUGUST]) await cell.store({ data: { n: 1, ...data } })
      await assertStored(cell, [{ n: 1, ...JULY }])
    },
  },
  {
    rule: 'the replacement of a running job waits for that run',
    calls: ADDS,
    async play(cell) {
      await open(cell)
      await cell.store({ id: 'report', data: JULY })
      const [run] = await cell.receive()
      const added = await cell.store({ id: 'report', data: AUGUST, replace: true })
      assert.equal(added!.status, 'replaced')
      assert.deepEqual(await cell.receive('workers', '0'), [])
      await cell.post('/finish', { token: run!.token })
      await assertStored(cell, [AUGUST])
    },
  },
  {
    rule: "only a queue's own channel keeps its ids taken",
    calls: ADDS,
    async play(cell) {
      await open(cell)
      await cell.post(`/channel/create?topic=${cell.topic}&channel=archive`)
      await cell.store({ id: 'report', data: JULY })
      await cell.runNext('/finish')
      await cell.store({ id: 'report', data: AUGUST, reuseId: true })
      await assertStored(cell, [AUGUST])
    },
  },
  {
    rule: 'a relay or a replay makes no ids collide',
    elsewhere: {
      nsq_to_nsq: ['e2e/tools/nsq-to-nsq.test.ts', 'merged topics keep their ids apart'],
      'tsq replay': ['companions/traffic/test/replay/command.full.test.ts', 'each replay and'],
    },
  },
  {
    rule: 'every call finds an id that an add has accepted',
    calls: BY_ID,
    async play(cell) {
      await cell.declare({ keep_finished: '1h', keep_results: true })
      const [end, expected] = FOUND[cell.call]!
      for (const id of ODD_IDS) {
        await cell.library.call('add', { id, data: JULY, ...(!end && { delayMs: HOUR_MS }) })
        if (end) await cell.runNext(end, end === '/finish' ? { result_json: '1' } : {})
      }
      for (const id of ODD_IDS) assert.deepEqual([id, await answerOf(cell, id)], [id, expected])
    },
    elsewhere: {
      'the commands': ['packages/tsq/test/list/odd-ids.full.test.ts', 'the commands find every id'],
      'the web UI': ['packages/tsq/test/list/odd-ids.full.test.ts', 'the web UI find every id'],
    },
  },
  {
    rule: "the parent of a dead child dies with that child's reason, and can run after its retry",
    calls: ADDS,
    async play(cell) {
      await addFamily(cell)
      await cell.runNext('/reject', { error: 'unreadable' })
      assert.match((await cell.reaches('parent', 'dead')).error!, /unreadable/)
      const { jobs } = await cell.queue.list({ state: 'dead' })
      const child = jobs.find(({ id }) => id !== 'parent')!
      assert.equal(await cell.library.call('retry', { id: child.id }), 'retried')
      assert.deepEqual(await cell.runNext('/finish', { result_json: '1' }), AUGUST)
      assert.equal(await cell.library.call('retry', { id: 'parent' }), 'retried')
      await assertStored(cell, [JULY])
    },
  },
  {
    rule: 'the parent of a cancelled child dies',
    calls: ADDS,
    async play(cell) {
      await addFamily(cell)
      const { jobs } = await cell.queue.list({ state: 'waiting' })
      assert.equal(await cell.library.call('cancel', { id: jobs[0]!.id }), true)
      assert.match((await cell.reaches('parent', 'dead')).error!, /was cancelled/)
    },
  },
  {
    rule: 'an option lets the parent of a dead child run',
    calls: ADDS,
    async play(cell) {
      await addFamily(cell, { allowFailedChildren: true })
      await cell.runNext('/reject')
      await assertStored(cell, [JULY])
    },
  },
  {
    rule: "an event's key is refused unless it orders the event",
    calls: { publish: ALL },
    async play(cell) {
      await open(cell)
      await assert.rejects(cell.store({ key: 'ann', data: JULY }), /order_by/)
      await cell.set({ order_by: 'key' })
      for (const data of [JULY, AUGUST]) await cell.store({ key: 'ann', data })
      assert.deepEqual(
        [await cell.runNext('/finish'), await cell.runNext('/finish')],
        [JULY, AUGUST],
      )
    },
    elsewhere: {
      'a row in the outbox': ['packages/outbox/test/batch.test.ts', 'has no use for their keys'],
    },
  },
  {
    rule: 'a job whose fields do not match fails',
    calls: { work: ['go'] },
    async play(cell) {
      await cell.queue.add({ to: 'ann', result_bytes: 17 }, { id: 'refund' })
      const worker = cell.worker()
      assert.match((await cell.reaches('refund', 'dead')).error!, /does not fit the fields/)
      assert.deepEqual(worker.events('begin'), [])
    },
  },
  {
    rule: 'a job that never ran is not finished',
    calls: BY_ID,
    async play(cell) {
      const results = cell.call === 'result' && { keep_finished: '1h', keep_results: true }
      await cell.declare({ ttl: '10ms', ...results })
      await cell.library.call('add', { id: 'late', data: JULY })
      // nsqd notices that a job has expired when a consumer asks for it.
      await sleep(20)
      assert.deepEqual(await cell.receive('workers', '100ms'), [])
      assert.equal(await answerOf(cell, 'late'), GONE[cell.call] ?? 'finished_or_removed')
    },
  },
  {
    rule: 'a stopped handler that returns a partial value has not finished',
    calls: { work: LIBRARIES },
    async play(cell) {
      await cell.declare({ keep_finished: '1h' })
      await cell.queue.add({ to: 'ann', ms: HOUR_MS, partial: 'half' }, { id: 'export' })
      await cell.worker().seen('begin')
      assert.equal(await cell.queue.cancel('export', { running: true }), 'stopping')
      await cell.reaches('export', 'cancelled')
    },
  },
  {
    rule: 'a parameter that a route does not honour is refused',
    calls: { '/mpub?defer=30m': ['http'], '/pub?delay=60000': ['http'] },
    async play({ nsqd, call, topic }) {
      assert.equal((await nsqd.post(`${call}&topic=${topic}`, 'x')).status, 400)
    },
    elsewhere: {
      'every route': ['packages/nsqd/test/http/ignored-input.test.ts', 'would not honour'],
    },
  },
  {
    rule: 'a number that JSON cannot carry is refused',
    calls: { add: LIBRARIES, addBulk: LIBRARIES, update: LIBRARIES, schedule: LIBRARIES },
    async play(cell) {
      const { call, library, queue } = cell
      await queue.add(JULY, { id: 'report' })
      const made = call.startsWith('add')
        ? cell.store({ id: 'other', data: 'NaN' })
        : library.call(call, {
            id: 'report',
            data: 'NaN',
            ...(call === 'schedule' && { cron: '0 0 * * *' }),
          })
      await assert.rejects(made, /\bnan\b/i)
      assert.deepEqual((await queue.listSchedules()).schedules, [])
      await assertStored(cell, [JULY])
    },
    elsewhere: {
      "Node's events, results and progress": [
        'packages/tsq/test/events/event-bus.test.ts',
        'a number that JSON cannot carry is refused',
      ],
    },
  },
  {
    rule: 'every change waits for the commit of its transaction',
    elsewhere: {
      Django: ['clients/python/tests/site/commits.py', 'def changes_with_the_transaction'],
    },
  },
  {
    rule: 'consumers that start together all get the waiting events, and an ephemeral one takes none',
    calls: { consume: ALL },
    async play(cell) {
      await cell.post(`/pub?topic=${cell.topic}`, JULY)
      for (const channel of ['cache#ephemeral', 'billing', 'mail']) await cell.join(channel)
      for (const channel of ['billing', 'mail']) {
        const events = (await cell.receive(channel)).map(({ data }) => data)
        assert.deepEqual([channel, events], [channel, [JULY]])
      }
    },
  },
]
