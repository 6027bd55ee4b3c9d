// Schedules on a node without replication, on a simulated disk and clock.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  type BrokerOptions,
  decodeChecked,
  encodeChecked,
  ManualClock,
  type MemoryFiles,
  SCHEDULES_FOLDER,
} from '@tsq/broker'
import { FaultyFiles, MemoryBroker, noSpace } from '@tsq/broker/testing'
import { emptyDisk, HARSHEST_CUT } from '@tsq/cluster/testing'

import { parseDefinition } from '../../src/schedules/definition.ts'
import type { ScheduleDirectory } from '../../src/schedules/directory.ts'
import { ScheduleService } from '../../src/schedules/service.ts'
import { NO_SCHEDULE_CALLS } from '../support/schedule-calls.ts'

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const START_MS = Date.parse('2027-10-30T12:00:00Z')
const JOB = { name: 'job' }

interface NodeOptions extends Partial<BrokerOptions> {
  readonly configured?: object
}

class Node {
  readonly clock: ManualClock
  readonly disk: MemoryFiles
  readonly files: FaultyFiles
  readonly broker: MemoryBroker
  /** Called before every call to the file system. */
  onCall = (): void => undefined
  /** Called before every callback of the clock, such as the end of a sync. */
  onStep = (): void => undefined
  schedules!: ScheduleDirectory
  readonly #service: ScheduleService

  static async start(disk = emptyDisk(), wallMs = START_MS, options: NodeOptions = {}) {
    const node = new Node(disk, wallMs, options)
    node.schedules = await node.wait(node.#service.open())
    await node.pass(0)
    return node
  }

  private constructor(disk: MemoryFiles, wallMs: number, { configured, ...options }: NodeOptions) {
    this.clock = new ManualClock(wallMs)
    this.disk = disk
    this.files = new FaultyFiles(disk)
    const files = new Proxy(this.files, {
      get: (target, name) => {
        const value = Reflect.get(target, name)
        if (typeof value !== 'function') return value
        return (...args: unknown[]) => {
          this.onCall()
          return value.apply(target, args)
        }
      },
      set: (target, name, value) => Reflect.set(target, name, value),
    })
    const all = { ...options, newTopicChannels: ['c'] }
    this.broker = new MemoryBroker(all, files as unknown as MemoryFiles, this.clock)
    const given =
      configured && parseDefinition({ topic: 't', body: '{{due}}', ...configured }, 100, wallMs)
    this.#service = new ScheduleService({
      options: { dataPath: '/data', maxMsgSize: 100 },
      broker: this.broker,
      files,
      configured: new Map(given ? [['job', given]] : []),
      address: () => 'here',
      ask: NO_SCHEDULE_CALLS,
      maxSleepMs: HOUR_MS,
    })
  }

  async pass(ms: number): Promise<void> {
    const { clock } = this
    const endMs = clock.now() + ms
    for (;;) {
      await new Promise((resolve) => process.nextTick(resolve))
      this.onStep()
      if (clock.isBusy) clock.step()
      else if (clock.nextMs <= endMs) clock.advance(Math.max(clock.nextMs - clock.now(), 0))
      else break
    }
    clock.advance(endMs - clock.now())
  }

  async wait<T>(work: Promise<T>): Promise<T> {
    work.catch(() => undefined)
    await this.pass(0)
    return work
  }

  set(given: object) {
    return this.wait(this.schedules.set(JOB, { topic: 't', body: '{{due}}', ...given }))
  }

  restart(downMs: number, options?: NodeOptions): Promise<Node> {
    return Node.start(this.disk.afterKill(), this.clock.wallMs() + downMs, options)
  }

  /** The bodies in the topic, or the hours and minutes of those that are times. It ends the test's use of the node. */
  stored(): string[] {
    const consumer = this.broker.consume()
    this.broker.run()
    return consumer.takeBodies().map((body) => /T(\d\d:\d\d)/.exec(body)?.[1] ?? body)
  }
}

for (const ackAfter of ['memory', 'write', 'fsync'] as const) {
  test(`a crash at any call to the disk leaves one message per due time, with --ack-after=${ackAfter}`, async () => {
    const node = await Node.start(undefined, undefined, { ackAfter })
    await node.set({ every: '1m' })
    const states: MemoryFiles[] = []
    node.onCall = () => {
      states.push(node.disk.afterKill())
      if (ackAfter === 'fsync') states.push(node.disk.afterPowerCut(HARSHEST_CUT))
    }
    await node.pass(MINUTE_MS + 10)
    assert.ok(states.length > 15)
    for (const [i, disk] of states.entries()) {
      // The first restart takes other messages and is killed too, before its schedules open.
      const between = new MemoryBroker({ ackAfter: 'fsync', newTopicChannels: ['c'] }, disk)
      between.pub('other')
      const next = await Node.start(disk.afterKill(), node.clock.wallMs(), { ackAfter })
      await next.pass(MINUTE_MS)
      assert.deepEqual(next.stored().toSorted(), ['12:01', '12:02', 'other'], `state ${i}`)
    }
  })
}

test('a power cut at any call to the disk takes no message that a consumer has seen', async () => {
  const node = await Node.start(undefined, undefined, { ackAfter: 'fsync' })
  const consumer = node.broker.consume()
  await node.set({ every: '1m' })
  const seen: string[] = []
  const cuts: [MemoryFiles, string[]][] = []
  const cut = (): void => {
    seen.push(...consumer.take().map(({ id }) => id))
    cuts.push([node.disk.afterPowerCut(HARSHEST_CUT), [...seen]])
  }
  node.onCall = cut
  node.onStep = cut
  await node.pass(MINUTE_MS + 10)
  assert.equal(seen.length, 1)
  for (const [i, [disk, before]] of cuts.entries()) {
    const next = await Node.start(disk, node.clock.wallMs(), { ackAfter: 'fsync' })
    const again = next.broker.consume()
    await next.pass(1_000)
    const ids = new Set([...before, ...again.take().map(({ id }) => id)])
    assert.equal(ids.size, 1, `cut ${i}`)
  }
})

test('a message that the disk refuses is published once it has room', async () => {
  const node = await Node.start()
  await node.set({ every: '1m' })
  await node.pass(MINUTE_MS)
  node.files.fail('writev', noSpace, /\.log$/)
  await node.pass(MINUTE_MS + 5_000)
  assert.match((await node.wait(node.schedules.get(JOB))).error ?? '', /ENOSPC|space/)
  node.files.heal()
  await node.pass(30_000)
  assert.equal((await node.wait(node.schedules.get(JOB))).error, null)
  assert.deepEqual(node.stored(), ['12:01', '12:02'])
})

test('a full topic delays the run, and deduplication does not drop it', async () => {
  const topics = [{ match: 't', dedupe_by: 'json:/id', max_depth: 2 }]
  const node = await Node.start(undefined, undefined, { topics })
  await node.set({ every: '10s', body: '{"id":1}' })
  await node.pass(35_000)
  assert.match((await node.wait(node.schedules.get(JOB))).error ?? '', /full/)
  node.broker.t.emptyChannel(node.broker.c)
  await node.pass(7_000)
  assert.deepEqual(node.stored(), ['{"id":1}', '{"id":1}'])
  assert.equal((await node.wait(node.schedules.get(JOB))).runs, 4)
})

const AFTER_DOWNTIME: [object, number, string[]][] = [
  [{}, 4.5 * HOUR_MS, ['16:00']],
  [{ missed: 'skip' }, 4.5 * HOUR_MS, []],
  [{ missed: 'skip' }, 4 * HOUR_MS + 30_000, ['16:00']],
  [{ missed: 'all' }, 4.5 * HOUR_MS, ['13:00', '14:00', '15:00', '16:00']],
  [{ missed: 'all', max_missed: 4 }, 4.5 * HOUR_MS, ['13:00', '14:00', '15:00', '16:00']],
  [{ missed: 'all', max_missed: 2 }, 4.5 * HOUR_MS, ['15:00', '16:00']],
  [{ missed: 'all', max_missed: 2 }, 9.5 * HOUR_MS, ['20:00', '21:00']],
  [{ missed: 'skip', cron: '*/20 * * * * *' }, MINUTE_MS, ['12:00', '12:00', '12:01']],
  [{ cron: '* * * * * *' }, 365 * 24 * HOUR_MS, ['12:00']],
]
for (const [given, downMs, expected] of AFTER_DOWNTIME) {
  test(`${JSON.stringify(given)} publishes ${expected.length} after ${downMs / 1_000} s down`, async () => {
    const node = await Node.start()
    await node.set({ cron: '0 * * * *', ...given })
    assert.deepEqual((await node.restart(downMs)).stored(), expected)
  })
}

test('skipped runs are logged and shown', async () => {
  const first = await Node.start()
  await first.set({ every: '1h' })
  const node = await first.restart(4.5 * HOUR_MS)
  const skipped = { from: '2027-10-30T13:00:00.000Z', to: '2027-10-30T15:00:00.000Z' }
  assert.deepEqual((await node.wait(node.schedules.get(JOB))).skipped, skipped)
  assert.match(node.broker.notes.join(), /skipped the missed runs from .*13:00.* to .*15:00/)
})

test('a restart within the repeated hour, or a clock that is set back, repeats no run', async () => {
  const first = await Node.start()
  await first.set({ cron: '30 2 * * *', zone: 'Europe/Berlin' })
  await first.pass(12.75 * HOUR_MS)
  const second = await first.restart(0.5 * HOUR_MS)
  await second.pass(HOUR_MS)
  const third = await second.restart(-3 * HOUR_MS)
  await third.pass(27 * HOUR_MS)
  assert.deepEqual(third.stored(), ['00:30', '01:30'])
})

test('ten deployments that set one definition change it once, and keep its progress and pause', async () => {
  const node = await Node.start()
  const given = { topic: 't', body: '{{due}}', every: '1h' }
  const all = await node.wait(
    Promise.all(Array.from({ length: 10 }, () => node.schedules.set(JOB, given))),
  )
  assert.equal(all.filter(({ changed }) => changed).length, 1)
  await node.pass(1.5 * HOUR_MS)
  await node.wait(node.schedules.setPaused(JOB, true))
  assert.equal((await node.set({ every: '60m' })).changed, false)
  await node.pass(2 * HOUR_MS)
  await node.wait(node.schedules.run(JOB))
  await node.wait(node.schedules.setPaused(JOB, false))
  await node.pass(0.75 * HOUR_MS)
  await node.set({ every: '10m' })
  await node.pass(5 * MINUTE_MS)
  await node.wait(node.schedules.delete(JOB))
  await node.pass(HOUR_MS)
  assert.deepEqual(node.files.list('/data/topics/.schedules'), [])
  assert.deepEqual(node.stored(), ['13:00', '15:30', '16:00', '16:20'])
})

test('a configured schedule follows its file', async () => {
  const configured = { every: '1h' }
  const first = await Node.start(undefined, undefined, { configured })
  await assert.rejects(first.set({ every: '2h' }), { code: 'SCHEDULE_CONFLICT' })
  await assert.rejects(first.wait(first.schedules.delete(JOB)), { code: 'SCHEDULE_CONFLICT' })
  const second = await first.restart(1.5 * HOUR_MS, { configured })
  const third = await second.restart(HOUR_MS)
  assert.match(third.broker.notes.join(), /deleted, because the configuration no longer has it/)
  assert.deepEqual(third.stored(), ['13:00'])
})

test('a damaged file is reported, and its schedule can be set again', async () => {
  const first = await Node.start()
  await first.set({ every: '1h' })
  const file = '/data/topics/.schedules/job.json'
  first.disk.put(
    file,
    Buffer.from(first.disk.readWhole(file)!.toString().replace('3600000', '1000')),
  )
  const node = await first.restart(0)
  assert.match(node.broker.notes.join(), /job.json is damaged/)
  assert.equal((await node.set({ every: '1h' })).changed, true)
})

for (const remedy of ['pause and unpause', 'delete and set']) {
  test(`a schedule reports that a clock was ahead, and runs again after ${remedy}`, async () => {
    const first = await Node.start()
    await first.set({ every: '1h' })
    const ahead = await first.restart(8_760 * HOUR_MS)
    await ahead.pass(MINUTE_MS)
    const node = await ahead.restart(-8_760 * HOUR_MS)
    assert.match((await node.wait(node.schedules.get(JOB))).error!, /a clock was wrong/)
    if (remedy === 'delete and set') {
      await node.wait(node.schedules.delete(JOB))
      await node.set({ every: '1h' })
    } else {
      for (const isPaused of [true, false]) await node.wait(node.schedules.setPaused(JOB, isPaused))
    }
    await node.pass(2 * HOUR_MS)
    assert.equal((await node.wait(node.schedules.get(JOB))).error, null)
    assert.deepEqual(node.stored(), ['12:00', '13:00', '14:00'])
  })
}

test('an ambiguous definition that is stored already runs with a warning, and can be set again', async () => {
  const node = await Node.start()
  const given = { cron: '0 2 * * ? *', zone: 'BST' }
  await node.set({ cron: '0 2 * * *', zone: 'Asia/Dhaka' })
  const file = `/data/${SCHEDULES_FOLDER}/job.json`
  const stored = decodeChecked(node.disk.readWhole(file)!) as { definition: object }
  node.disk.replace(
    file,
    encodeChecked({ ...stored, definition: { ...stored.definition, ...given } }),
    true,
  )
  const again = await node.restart(0)
  assert.equal((await again.set(given)).changed, false)
  assert.equal((await again.set({ ...given, body: 'new' })).changed, true)
  await assert.rejects(again.set({ ...given, zone: 'IST' }), { code: 'INVALID_SCHEDULE' })
  const configured = await again.restart(0, { configured: { ...given, body: 'configured' } })
  await configured.pass(HOUR_MS)
  assert.equal((await configured.wait(configured.schedules.get(JOB))).warnings?.length, 2)
  assert.deepEqual(configured.stored(), ['configured'])
})

test('a new ambiguous definition is refused, also from the configuration', async () => {
  const node = await Node.start()
  const given = { cron: '0 2 * * ? *', zone: 'BST' }
  await assert.rejects(node.set(given), { code: 'INVALID_SCHEDULE', message: /Asia\/Dhaka/ })
  const again = await node.restart(0, { configured: { ...given, body: 'new' } })
  await again.pass(HOUR_MS)
  assert.match(again.broker.notes.join(), /not created - .*Asia\/Dhaka/)
  await assert.rejects(again.wait(again.schedules.get(JOB)), { code: 'SCHEDULE_NOT_FOUND' })
})

const TRACKED = { topics: [{ match: 't', dedupe_by: 'id', track_ids: 'yes', dedupe_for: '1h' }] }

test('a schedule with an id skips its runs while the last message waits or is in flight', async () => {
  const node = await Node.start(undefined, undefined, TRACKED)
  await node.set({ every: '1m', id: 'poll' })
  await node.pass(3 * MINUTE_MS)
  const consumer = node.broker.consume()
  await node.pass(10)
  await assert.rejects(node.wait(node.schedules.run(JOB)), { code: 'SCHEDULE_CONFLICT' })
  const { runs, requested, overlaps, next } = await node.wait(node.schedules.get(JOB))
  assert.deepEqual(
    [runs, requested, overlaps, next[0]],
    [1, 0, { count: 2, last: '2027-10-30T12:03:00.000Z' }, '2027-10-30T12:04:00.000Z'],
  )
  // The id is free at once, although `dedupe_for` has not passed.
  consumer.finishAll()
  assert.equal((await node.wait(node.schedules.run(JOB))).runs, 2)
  consumer.finishAll()
  await node.pass(MINUTE_MS)
  assert.equal((await node.wait(node.schedules.get(JOB))).runs, 3)
})

for (const missed of ['once', 'skip', 'all']) {
  test(`a pending id outlasts a crash at any call to the disk and downtime, with missed=${missed}`, async () => {
    const node = await Node.start(undefined, undefined, TRACKED)
    await node.set({ every: '1m', id: 'poll', missed })
    const states: MemoryFiles[] = []
    node.onCall = () => void states.push(node.disk.afterKill())
    await node.pass(2 * MINUTE_MS + 10)
    assert.ok(states.length > 15)
    for (const [i, disk] of states.entries()) {
      const next = await Node.start(disk, node.clock.wallMs() + 5 * MINUTE_MS, TRACKED)
      await next.pass(2 * MINUTE_MS)
      assert.equal(next.stored().length, 1, `state ${i}`)
    }
  })
}

test('an id skips nothing on a topic that does not track ids', async () => {
  const node = await Node.start(undefined, undefined, { topics: [{ match: 't', dedupe_by: 'id' }] })
  await node.set({ every: '1m', id: 'poll' })
  await node.pass(2 * MINUTE_MS)
  assert.deepEqual(node.stored(), ['12:01', '12:02'])
})
