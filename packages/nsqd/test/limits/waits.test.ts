// The limits of docs/reference/limits.md on how long, and how often, nsqd waits and tries.

import assert from 'node:assert/strict'
import dns from 'node:dns'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'
import { silentLogger } from '@tsq/daemon'

import { AuthRateLimiter } from '../../src/auth/rate-limiter.ts'
import { listJobs } from '../../src/jobs/cluster/listing.ts'
import { LookupdPeer } from '../../src/lookup/lookupd-peer.ts'
import { Lookupds } from '../../src/lookup/lookupds.ts'
import { Snapshot } from '../../src/offline/backup/snapshot.ts'
import { Schedules } from '../../src/schedules/schedules.ts'
import { Statsd } from '../../src/stats/statsd.ts'

const MIB = 1024 * 1024
const never = () => new Promise<never>(() => {})

/** Checks that `work` is pending until `limitMs`, and settles then. */
async function endsAfter<T>(limitMs: number, advance: (ms: number) => void, work: Promise<T>) {
  let hasEnded = false
  const end = () => (hasEnded = true)
  work.then(end, end)
  const states: boolean[] = []
  for (const ms of [0, limitMs - 1, 1]) {
    advance(ms)
    await settled()
    states.push(hasEnded)
  }
  assert.deepEqual(states, [false, false, true])
  return work
}

test('a read or a change of schedules waits 6 s for NATS', async () => {
  const clock = new ManualClock()
  const { signal } = new AbortController()
  const catalog = { refresh: never, update: never }
  const schedules = new Schedules({ isShared: true, clock, signal, catalog } as never)
  for (const call of [
    () => schedules.refresh(() => undefined),
    () => schedules.setPaused({ name: 's' }, true),
  ]) {
    const ended = endsAfter<unknown>(6_000, (ms) => clock.advance(ms), call())
    await assert.rejects(ended, /^Error: no response in time/)
  }
})

const untilAborted = (_: URL, { signal }: { signal: AbortSignal }) =>
  new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)))

test('a shutdown waits 2 s for the tombstones of nsqlookupd', async (t) => {
  const clock = new ManualClock()
  t.mock.method(AbortSignal, 'timeout', (ms: number) => {
    const controller = new AbortController()
    clock.after(ms, () => controller.abort())
    return controller.signal
  })
  t.mock.method(LookupdPeer.prototype, 'start', function (this: LookupdPeer) {
    const info = { broadcastAddress: '127.0.0.1', httpPort: 1 }
    Object.defineProperties(this, { info: { value: info }, isLive: { value: true } })
  })
  const lookupds = new Lookupds({
    addresses: ['127.0.0.1:1'],
    clock,
    random: () => 0,
    logger: silentLogger(),
    client: { request: untilAborted } as never,
    requestTimeoutMs: 60_000,
    identity: () => ({}),
    topics: () => [],
  })
  t.after(() => lookupds.close())
  lookupds.start()
  assert.deepEqual(await endsAfter(2_000, (ms) => clock.advance(ms), lookupds.tombstonesOf([])), {
    topics: [],
    isComplete: false,
  })
})

test('a shutdown waits 1 s for statsd', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const lookup = t.mock.method(dns, 'lookup', () => {})
  syncBuiltinESMExports()
  t.after(() => {
    lookup.mock.restore()
    syncBuiltinESMExports()
  })
  const options = { address: '127.0.0.1:1', intervalMs: 60_000 }
  const slicer = { run: () => Promise.resolve([Buffer.from('x')]) }
  const statsd = new Statsd(options as never, never as never, slicer as never, assert.ifError)
  t.mock.timers.tick(60_000)
  await settled()
  await endsAfter(1_000, (ms) => t.mock.timers.tick(ms), statsd.close())
})

test('of the logins of an address, 50 are checked and 1,000 wait', async (t) => {
  const limiter = new AuthRateLimiter(new ManualClock())
  const check = t.mock.fn(() => Promise.resolve(true))
  const outcomes = Array.from({ length: 1_051 }, () => limiter.attempt('a', check))
  assert.equal(check.mock.callCount(), 50)
  assert.deepEqual(await Promise.all(outcomes), [...Array(1_050).fill(true), undefined])
})

test('after 50 wrong secrets, an address may try one per second', async () => {
  const clock = new ManualClock()
  const limiter = new AuthRateLimiter(clock)
  const guess = (address = 'a') => limiter.attempt(address, () => Promise.resolve(false))
  for (let i = 0; i < 50; i++) assert.equal(await guess(), false)
  clock.advance(999)
  assert.deepEqual([await guess(), await guess('b')], [undefined, false])
  clock.advance(1)
  assert.deepEqual([await guess(), await guess()], [false, undefined])
})

/** Takes a snapshot while a topic appears during this many attempts. */
function snapshotWith(changes: number): Snapshot {
  let listings = 0
  // An attempt lists the topics at its start and at its end.
  const hasAppeared = () => ++listings % 2 === 0 && listings <= 2 * changes
  const system = {
    list: (folder: string) => (folder.endsWith('topics') && hasAppeared() ? ['t'] : []),
    readWhole: () => undefined,
  }
  return Snapshot.take('data', system as never)
}

test('a backup makes 50 attempts while topics change', () => {
  snapshotWith(49)[Symbol.dispose]()
  assert.throws(() => snapshotWith(50), /changed during each of 50 attempts/)
})

/** Lists a log that always has more. Each request takes `stepMs`, and finds a job of each size. */
async function pageOf(stepMs: number, sizes: readonly number[]) {
  const clock = new ManualClock()
  let requests = 0
  const position = '0'.repeat(16)
  const ask = () => {
    requests += 1
    clock.advance(stepMs)
    const entries = sizes.map((body_bytes) => ({ position, time: 0, job: { body_bytes } }))
    return Promise.resolve({ reply: { outcome: 'unchanged', logs: [{ entries, more: true }] } })
  }
  const nodes = { all: () => [{ address: 'a', ask }], outsiders: () => Promise.resolve([]) }
  const call = { op: 'list', state: 'waiting', max_bytes: 16 * MIB, timeout_ms: 30_000 }
  const reply = await listJobs(clock, nodes as never, call as never)
  return { requests, jobs: (reply as { page: { jobs: readonly unknown[] } }).page.jobs.length }
}

test('a page of a list ends at 16 MiB, or after 5 s of searching', async () => {
  assert.deepEqual(await pageOf(0, [16 * MIB - 1, 1, 1]), { requests: 1, jobs: 2 })
  assert.deepEqual(await pageOf(4_999, []), { requests: 2, jobs: 0 })
  assert.deepEqual(await pageOf(5_000, []), { requests: 1, jobs: 0 })
})
