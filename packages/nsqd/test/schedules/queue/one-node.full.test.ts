import assert from 'node:assert/strict'
import { test } from 'node:test'

import { HARSHEST_CUT, inputOutput, noSpace } from '@tsq/broker/testing'
import { SEED } from '@tsq/testing'

import { SimulatedApi } from '../../support/simulated-api.ts'
import { statsOf } from '../../support/status.ts'
import { EVERY_SECOND, LoneQueue, QUEUE, YEARLY } from './lone-queue.ts'

const HOUR_MS = 3_600_000

const bodiesOf = (queue: LoneQueue): string[] => queue.take().map(({ body }) => body)

/** After a restart, a new consumer gets its jobs only once they are read from the disk. */
async function bodiesAfterRestart(queue: LoneQueue): Promise<string[]> {
  const first = bodiesOf(queue)
  await queue.timeline.pass(2_000)
  return [...first, ...bodiesOf(queue)]
}

/** Adds and removes schedules, so that their records fill many segments. */
async function churn(queue: LoneQueue, count: number): Promise<void> {
  for (let first = 0; first < count; first += 100) {
    const ids = Array.from({ length: 100 }, (_, i) => `temporary${first + i}`)
    await queue.callAll(ids.map((id) => ({ op: 'schedule', id, definition: YEARLY })))
    await queue.callAll(ids.map((id) => ({ op: 'unschedule', id })))
  }
}

test('a schedule is added, left alone, replaced, found and removed', async () => {
  const queue = await LoneQueue.start(SEED)
  const definition = { cron: '0 9 * * *', zone: 'Europe/Berlin', body: 'x', job_name: 'digest' }
  assert.equal(await queue.set('a', definition), 'added')
  const { endSequence } = queue.part
  assert.equal(await queue.set('a', definition), 'unchanged')
  assert.equal(queue.part.endSequence, endSequence)
  assert.equal(await queue.set('a', { ...definition, body: 'y' }), 'replaced')
  await queue.restart()
  const { schedule } = await queue.call('find_schedule', { id: 'a' })
  assert.deepEqual(schedule!.definition, { ...definition, body: 'y', missed: 'once' })
  assert.ok(schedule!.next! > queue.nowMs && schedule!.last === undefined)
  assert.equal((await queue.call('counts', { channel: 'c' })).counts!.delayed, 0)
  assert.equal((await queue.call('unschedule', { id: 'a' })).result, 'removed')
  for (const op of ['unschedule', 'find_schedule'])
    assert.equal((await queue.call(op, { id: 'a' })).outcome, 'absent')
})

test('a repeated call gets its first answer, and does not undo a later one', async () => {
  const queue = await LoneQueue.start(SEED, { dedupe_for: '1h' })
  const remove = () => queue.call('unschedule', { id: 'a', token: 'second' })
  await queue.set('a', YEARLY, 'first')
  await remove()
  await queue.open(queue.files.afterKill())
  assert.equal(await queue.set('a', YEARLY, 'first'), 'added')
  assert.deepEqual(await queue.ids(), [])
  await queue.set('a', YEARLY, 'third')
  assert.equal((await remove()).result, 'removed')
  assert.deepEqual(await queue.ids(), ['a'])
})

test('a delayed attempt of a call that has changed nothing does not undo a later call', async () => {
  const queue = await LoneQueue.start(SEED, { dedupe_for: '1h' })
  const remove = () => queue.call('unschedule', { id: 'kept', token: 'first' })
  assert.equal((await remove()).result, 'not_found')
  for (const id of ['kept', 'removed']) await queue.set(id, YEARLY)
  assert.equal(await queue.set('removed', YEARLY, 'second'), 'unchanged')
  await queue.call('unschedule', { id: 'removed' })
  await churn(queue, 200)
  queue.take()
  await queue.timeline.pass(60_000)
  for (let restarts = 0; restarts < 2; restarts++) {
    assert.equal((await remove()).result, 'not_found')
    assert.equal(await queue.set('removed', YEARLY, 'second'), 'unchanged')
    assert.deepEqual(await queue.ids(), ['kept'])
    await queue.open(queue.files.afterKill())
  }
})

test('a call that changes nothing needs no working disk, and adds nothing to a depth', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('a', YEARLY)
  await queue.send('POST /topic/pause?topic=q')
  assert.equal(await queue.set('a', YEARLY, 'paused'), 'unchanged')
  await queue.timeline.pass(100)
  assert.equal(queue.part.stats().depth, 0)
  queue.faulty.fail('writev', noSpace, /\.log$/)
  for (const token of ['first', 'second']) {
    assert.equal(await queue.set('a', YEARLY, token), 'unchanged')
    await queue.timeline.pass(100)
  }
})

test('an invalid call is refused, and stores nothing', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.send('POST /topic/create?topic=plain')
  const valid = { op: 'schedule', id: 'a', definition: YEARLY }
  const refusals = {
    INVALID_CALL: [
      { id: '' },
      { id: 'x'.repeat(201) },
      { id: '\uD800' },
      { definition: [] },
      { shard: 1 },
    ],
    INVALID_SCHEDULE: [
      { cron: 'never' },
      { every: '1s' },
      { zone: 'BST' },
      { topic: 'other' },
      { body: {} },
      { body: 'x'.repeat(20_000) },
      { colour: 'red' },
    ].map((fields) => ({ definition: { ...YEARLY, ...fields } })),
    IDS_NOT_TRACKED: [{ topic: 'plain' }],
    TOPIC_NOT_FOUND: [{ topic: 'missing' }],
    CHANNEL_NOT_FOUND: [{ channel: 'missing' }],
  }
  for (const [code, changes] of Object.entries(refusals)) {
    for (const reply of await queue.callAll(changes.map((one) => ({ ...valid, ...one }))))
      assert.equal(reply.code, code, reply.detail ?? '')
  }
  assert.equal(queue.part.schedules, undefined)
})

test('pages are in the order of the ids, and skip none while schedules run', async () => {
  const queue = await LoneQueue.start(SEED)
  const ids = Array.from({ length: 25 }, (_, i) => `user:${i}`)
  for (const id of ['admin', ...ids, 'visitor']) await queue.set(id, EVERY_SECOND)
  const listed: string[] = []
  let after: string | undefined
  do {
    const page = (await queue.call('list_schedules', { prefix: 'user:', limit: 5, after }))
      .schedule_page!
    assert.deepEqual([page.schedules.length, page.total], [5, 25])
    listed.push(...page.schedules.map(({ id }) => id))
    after = page.next
    await queue.timeline.pass(1_500)
  } while (after !== undefined)
  assert.deepEqual(listed, ids.toSorted())
})

test("a log that is cut at any byte of a run's write makes one job for the due time", async () => {
  const queue = await LoneQueue.start(SEED)
  for (const id of ['a', 'b']) await queue.set(id, { every: '1h', body: id })
  const file = queue.segments.at(-1)!
  await queue.timeline.pass(HOUR_MS - (queue.nowMs % HOUR_MS) - 10)
  const before = queue.files.clone()
  await queue.timeline.pass(20)
  const last = queue.segments.at(-1)!
  const written = queue.files.readWhole(last)!
  const from = last === file ? before.readWhole(file)!.length : 0
  assert.ok(written.length > from + 200)
  for (let end = from; end <= written.length; end += 7) {
    const files = before.clone()
    files.put(last, written.subarray(0, end))
    await queue.open(files)
    assert.deepEqual((await bodiesAfterRestart(queue)).toSorted(), ['a', 'b'], `cut at ${end}`)
  }
})

test('a job proves its run until the record is stored, even once the job is finished', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('a', { every: '1h', body: 'x'.repeat(5_000) })
  const { intake } = queue.part
  intake.appendRecord = () => undefined
  await queue.timeline.pass(HOUR_MS - (queue.nowMs % HOUR_MS) + 10)
  assert.equal(queue.take().length, 1)
  await queue.send(`POST /pub?topic=q`, { other: 1 })
  await queue.timeline.pass(10).then(() => queue.take())
  await queue.timeline.pass(40_000)
  await queue.open(queue.files.afterKill())
  assert.deepEqual(await bodiesAfterRestart(queue), [])
})

test('removed schedules stay removed, and their records leave the disk', async () => {
  const queue = await LoneQueue.start(SEED)
  // The delayed job keeps the segment with the first record of `gone`.
  await queue.set('gone', YEARLY)
  await queue.send('POST /pub?topic=q&defer=1000h', { delayed: 1 })
  await queue.set('stays', YEARLY)
  await churn(queue, 500)
  await queue.call('unschedule', { id: 'gone' })
  queue.take()
  await queue.timeline.pass(30_000)
  await queue.restart()
  assert.deepEqual(await queue.ids(), ['stays'])
  await churn(queue, 5_000)
  queue.take()
  await queue.timeline.pass(60_000)
  assert.ok(queue.part.schedules!.kept.removals.count <= 1_024)
  assert.ok(queue.part.log.diskBytes < 250_000, `${queue.part.log.diskBytes} bytes`)
  await queue.open(queue.files.afterKill())
  assert.deepEqual(await queue.ids(), ['stays'])
  await queue.call('unschedule', { id: 'stays' })
  queue.take()
  await queue.timeline.pass(60_000)
  assert.equal(queue.part.schedules!.kept.removals.count, 1)
  await queue.restart()
  assert.deepEqual(await queue.ids(), [])
})

test('compaction keeps a schedule among finished jobs', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('a', YEARLY)
  await queue.send('POST /pub?topic=q', { large: 'x'.repeat(3_000) })
  await queue.send('POST /pub?topic=q', { large: 'x'.repeat(3_000) })
  await queue.send('POST /pub?topic=q', { last: 1 })
  await queue.timeline.pass(10).then(() => queue.take())
  await queue.timeline.pass(60_000)
  assert.ok(queue.part.log.diskBytes < 1_000, `${queue.part.log.diskBytes} bytes`)
  await queue.restart()
  assert.deepEqual(await queue.ids(), ['a'])
})

test('emptying, seeking and pausing keep the schedules, and deliver none of their records', async () => {
  const queue = await LoneQueue.start(SEED, { retain_for: '1h' })
  await queue.set('removed', YEARLY)
  await queue.send('POST /topic/pause?topic=q')
  await queue.send('POST /pub?topic=q', { discarded: 1 })
  await queue.set('a', YEARLY)
  await queue.call('unschedule', { id: 'removed' })
  await queue.send('POST /pub?topic=q', { discarded: 2 })
  assert.equal(queue.part.stats().depth, 2)
  await queue.send('POST /topic/empty?topic=q')
  await queue.send('POST /topic/unpause?topic=q')
  await queue.timeline.pass(10)
  assert.equal((await queue.call('counts', { channel: 'c' })).counts!.waiting, 0)
  assert.deepEqual(bodiesOf(queue), [])
  await queue.send(`POST /channel/empty?${QUEUE}`)
  await queue.send(`POST /channel/seek?${QUEUE}&to=beginning`)
  await queue.restart()
  assert.deepEqual(await bodiesAfterRestart(queue), [])
  assert.deepEqual(await queue.ids(), ['a'])
})

test('the schedules outlast a lost topic.json', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('a', YEARLY)
  await queue.timeline.wait(queue.node.stop())
  const files = queue.files.clone()
  files.put('/data/topics/q/topic.json', Buffer.from('damaged'))
  await queue.open(files)
  await queue.restart()
  assert.deepEqual(await queue.ids(), ['a'])
})

for (const [missed, count] of Object.entries({ once: 1, skip: 0, all: 3 })) {
  test(`after three missed runs, missed=${missed} adds ${count}`, async () => {
    const queue = await LoneQueue.start(SEED)
    await queue.timeline.pass(HOUR_MS - (queue.nowMs % HOUR_MS) + HOUR_MS / 2)
    await queue.set('a', { every: '1h', missed, body: '{{due_ms}}' })
    await queue.restart(3 * HOUR_MS)
    await queue.timeline.pass(100)
    const lastMs = queue.nowMs - (queue.nowMs % HOUR_MS)
    const wanted = [2, 1, 0].map((back) => String(lastMs - back * HOUR_MS)).slice(3 - count)
    assert.deepEqual(bodiesOf(queue), wanted)
    const { schedule } = await queue.call('find_schedule', { id: 'a' })
    assert.equal(schedule!.skipped, count < 3 ? 1 : undefined)
  })
}

test('a schedule that comes from elsewhere makes up for the runs that it owes, once', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.timeline.pass(HOUR_MS - (queue.nowMs % HOUR_MS) + HOUR_MS / 2)
  const next = queue.nowMs - (queue.nowMs % HOUR_MS) - HOUR_MS
  const definition = { every: '1h', missed: 'all', body: '{{due_ms}}' }
  for (const wanted of [[next, next + HOUR_MS], []]) {
    await queue.call('schedule', { id: 'late', definition, next })
    await queue.timeline.pass(100)
    assert.deepEqual(bodiesOf(queue), wanted.map(String))
  }
  await queue.call('schedule', { id: 'early', definition, next: 2 ** 50, last: next })
  const { schedule } = await queue.call('find_schedule', { id: 'early' })
  assert.deepEqual([schedule!.last, schedule!.next], [next, next + 2 * HOUR_MS])
})

test('a change of the data keeps a due time that is late, and a removal drops it', async () => {
  const queue = await LoneQueue.start(SEED, { max_depth: 1 })
  await queue.send('POST /pub?topic=q', { fills: 1 })
  for (const id of ['a', 'b']) await queue.set(id, { every: '1h', body: 'old' })
  await queue.timeline.pass(HOUR_MS - (queue.nowMs % HOUR_MS) + 5_000)
  const [failing] = statsOf(queue.node).failing_schedules!
  assert.deepEqual([failing!.topic, failing!.of_queue], ['q', true])
  assert.match(failing!.error, /max_depth/)
  await queue.set('a', { every: '1h', body: 'new' })
  await queue.set('b', { every: '2h', body: 'new' })
  await queue.call('unschedule', { id: 'b' })
  assert.equal(queue.take().length, 1)
  await queue.timeline.pass(3_000)
  assert.deepEqual(bodiesOf(queue), ['new'])
  assert.equal(statsOf(queue.node).failing_schedules, undefined)
})

test('a schedule with an id skips its runs while its job is pending', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('a', { ...EVERY_SECOND, id: 'a' })
  await queue.timeline.pass(5_000)
  const [first, ...others] = bodiesOf(queue)
  assert.deepEqual(others, [])
  const { schedule } = await queue.call('find_schedule', { id: 'a' })
  assert.deepEqual([schedule!.last, schedule!.skipped], [Number(first), 4])
  await queue.timeline.pass(1_000)
  assert.deepEqual(bodiesOf(queue), [String(Number(first) + 5_000)])
  await queue.set('a', YEARLY)
  await queue.restart()
  assert.equal((await queue.call('find_schedule', { id: 'a' })).schedule!.skipped, 4)
})

test('schedules that are given the same job id each add their own job', async () => {
  const queue = await LoneQueue.start(SEED)
  for (const id of ['a', 'b']) {
    const definition = { every: '1s', id: 'digest', body: id }
    const { warnings } = await queue.call('schedule', { id, definition })
    assert.match(warnings!.join(), /the schedule's own id/)
    assert.equal(await queue.set(id, { ...definition, id }), 'unchanged')
  }
  await queue.timeline.pass(3_000)
  assert.equal((await queue.call('find', { id: 'b', channel: 'c' })).result, 'waiting')
  assert.deepEqual(bodiesOf(queue), ['a', 'b'])
})

test("a schedule's jobs do not count as messages that lack an id", async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('a', EVERY_SECOND)
  await queue.send('POST /pub?topic=q', { without: 'id' })
  await queue.timeline.pass(3_000)
  assert.equal(queue.take().length, 4)
  assert.equal(queue.part.intake.missingIdCount, 1)
})

// Each schedule is changed 7 s after a full hour, and owes the runs from that hour on.
for (const [timings, seconds] of [
  [[{ cron: '0 * * * *' }, { cron: '0 * * * 0-6' }], [0]],
  [[{ every: '1h' }, { every: '1s' }], [0]],
  [[{ every: '1h' }, { cron: '5 0 * * * *' }], []],
  [
    [{ every: '2s' }, { every: '3s' }],
    [0, 6],
  ],
  [
    [{ every: '3s' }, { every: '1s' }, { every: '1s', priority: 1 }, { every: '2s' }],
    [0, 6],
  ],
] as const) {
  test(`the changes ${JSON.stringify(timings)} keep the late runs that all timings have, and add none`, async () => {
    const queue = await LoneQueue.start(SEED)
    const hourMs = queue.nowMs - (queue.nowMs % HOUR_MS) + HOUR_MS
    const set = (timing: object) => queue.set('a', { ...timing, body: '{{due_ms}}' })
    await queue.timeline.pass(hourMs - queue.nowMs - 500)
    await set(timings[0])
    queue.part.intake.publishRun = () => assert.fail('the run is held up')
    await queue.timeline.pass(7_600)
    for (const timing of timings.slice(1)) assert.equal(await set(timing), 'replaced')
    assert.equal(await set(timings.at(-1)!), 'unchanged')
    await queue.open(queue.files.afterKill())
    const ran = (await bodiesAfterRestart(queue)).map((body) => (Number(body) - hourMs) / 1_000)
    assert.deepEqual(
      ran.filter((second) => second <= 7),
      seconds,
    )
  })
}

test('a failed write takes its change back, and a failed sync confirms nothing', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('a', YEARLY)
  queue.faulty.fail('writev', noSpace, /\.log$/)
  const replies = await queue.callAll([
    { op: 'unschedule', id: 'a' },
    { op: 'unschedule', id: 'a' },
    { op: 'schedule', id: 'b', definition: YEARLY },
  ])
  assert.deepEqual(new Set(replies.map(({ outcome }) => outcome)), new Set(['unknown']))
  assert.deepEqual(await queue.ids(), ['a'])
  queue.faulty.heal()
  await queue.timeline.pass(3_000)
  queue.faulty.fail('syncLater', inputOutput, /\.log$/)
  for (let attempt = 0; attempt < 2; attempt++)
    assert.equal((await queue.call('unschedule', { id: 'a' })).outcome, 'unknown')
  queue.faulty.heal()
  assert.equal((await queue.call('unschedule', { id: 'a' })).outcome, 'absent')
})

test('setting a schedule again restarts it after a clock was ahead', async () => {
  const queue = await LoneQueue.start(SEED)
  const { clock } = queue.node
  const wallMs = clock.wallMs.bind(clock)
  clock.wallMs = () => wallMs() + 1_000 * HOUR_MS
  await queue.set('a', EVERY_SECOND)
  clock.wallMs = wallMs
  assert.equal(await queue.set('a', EVERY_SECOND), 'replaced')
  await queue.timeline.pass(2_000)
  assert.equal(queue.take().length, 2)
})

test('a job waits for its sync, so a power cut leaves its due time one id', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('s', { every: '1h', body: '{{due_ms}}' })
  await queue.timeline.pass(5_000)
  assert.deepEqual(queue.take(), [])
  const stuck: (() => void)[] = []
  queue.files.delay = (finish) => void stuck.push(finish)
  await queue.timeline.pass(HOUR_MS)
  assert.ok(stuck.length > 0, 'no sync has begun')
  const before = queue.take()
  await queue.open(queue.files.afterPowerCut(HARSHEST_CUT))
  const after = queue.take()
  await queue.timeline.pass(2_000)
  const ids = [...before, ...after, ...queue.take()].map(({ id }) => id)
  assert.equal(new Set(ids).size, 1, ids.join())
})

test('messages behind a job that waits for its sync follow it, and keep their delays', async () => {
  const queue = await LoneQueue.start(SEED)
  await queue.set('s', { every: '1h', body: 'run' })
  await queue.timeline.pass(5_000)
  assert.deepEqual(queue.take(), [])
  const stuck: (() => void)[] = []
  const { delay } = queue.files
  queue.files.delay = (finish) => void stuck.push(finish)
  await queue.timeline.pass(HOUR_MS)
  const api = new SimulatedApi(queue.node)
  const added = Promise.all([
    api.request('POST', '/pub?topic=q&defer=60000', 'delayed'),
    api.request('POST', '/pub?topic=q', 'plain'),
  ])
  await queue.timeline.pass(100)
  assert.deepEqual(bodiesOf(queue), [])
  queue.files.delay = delay
  for (const finish of stuck) finish()
  await queue.timeline.wait(added)
  assert.deepEqual(bodiesOf(queue), ['run', 'plain'])
  await queue.timeline.pass(61_000)
  assert.deepEqual(bodiesOf(queue), ['delayed'])
})
