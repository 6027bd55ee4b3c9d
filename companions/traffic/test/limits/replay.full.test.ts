// The limits of docs/reference/traffic.md on an HTTP replay and its comparisons.

import assert from 'node:assert/strict'
import childProcess from 'node:child_process'
import { EventEmitter } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import { PassThrough, Readable, Writable } from 'node:stream'
import { test, type TestContext } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { withDefaults } from '@tsq/daemon'

import { type Exchange, weightOf } from '../../src/http/exchange.ts'
import { Noise } from '../../src/replay/baseline/noise.ts'
import { Comparer } from '../../src/replay/compare/comparer.ts'
import { difference } from '../../src/replay/compare/difference.ts'
import { pageDifferences } from '../../src/replay/compare/html-differences.ts'
import { Binding, Bindings } from '../../src/replay/correlate/binding.ts'
import { Correlator } from '../../src/replay/correlate/correlator.ts'
import { CorrelationTally } from '../../src/replay/correlate/tally.ts'
import { Planner } from '../../src/replay/http/planner.ts'
import { HttpReplayer } from '../../src/replay/http/replayer.ts'
import { Results } from '../../src/replay/http/results.ts'
import { Middleware } from '../../src/replay/middleware.ts'
import { replayOptions } from '../../src/replay/options.ts'
import { Sender } from '../../src/replay/send/sender.ts'
import { exchange, JSON_TYPE, line, replay, serve } from '../replay/http/support.ts'

const MIB = 2 ** 20
const times = <T>(length: number, make: (i: number) => T) =>
  Array.from({ length }, (_, i) => make(i))
const json = (value: unknown) => ({ headers: JSON_TYPE, body: JSON.stringify(value) })
const planOf = (one: Exchange) => new Planner(withDefaults(replayOptions, {}), []).plan(one)!
const answered = (response: object) => ({
  kind: 'answered' as const,
  reply: { ...exchange('GET /', 0, { response }).response!, isWhole: true, latencyUs: 1 },
})

function compare(recorded: object, replayed: object) {
  const options = { comparedHeaders: [], comparedBodies: 'all', ignoredPaths: [] } as const
  const comparer = new Comparer({ ...options, baseline: 'http://old' })
  return comparer.compare(exchange('GET /', 0, { response: recorded }), 'GET /', answered(replayed))
}

const dueAtOnce = (one: Exchange) => ({
  exchange: one,
  route: one.request.target,
  targets: ['target'],
  dueMs: 0,
  beganUs: 0,
  endedUs: 1,
})

/** Starts a replay whose sender is mocked. Returns a function that counts the unfinished requests. */
function stalledReplay(t: TestContext, exchanges: readonly Exchange[], isSerial = false) {
  const replayer = new HttpReplayer({
    targets: [{ address: 'target', origin: 'http://target.invalid' }],
    baselines: [],
    planner: { plan: dueAtOnce, restart() {} },
    results: new Results(false),
    sleeper: { minMs: Infinity },
    rounds: 1,
    isSerial,
  } as never)
  t.after(() => replayer.giveUp())
  void replayer.run(async function* () {
    yield exchanges
  })
  return async () => {
    // The replayer yields to the event loop after every 256 requests.
    for (let turn = 0; turn < 50; turn++) await settled()
    return replayer.open
  }
}

test('10,000 requests are due and unfinished, or 64 MiB', async (t) => {
  t.mock.method(Sender.prototype, 'send', () => {})
  const small = exchange('GET /')
  const large = (bytes: number) => {
    const body = Buffer.alloc(bytes - weightOf(small.request))
    return { ...small, request: { ...small.request, body } }
  }
  const openOf = (exchanges: readonly Exchange[]) => stalledReplay(t, exchanges)()
  assert.equal(await openOf(times(10_001, () => small)), 10_000)
  assert.equal(await openOf([large(64 * MIB - 1), small]), 2)
  assert.equal(await openOf([large(64 * MIB), small]), 1)
})

test('a request waits 10 s for an overlapping one, whose route is not awaited again', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  t.mock.method(Sender.prototype, 'send', () => {})
  const poll = exchange('GET /poll')
  const open = stalledReplay(t, [poll, poll, poll], true)
  const counts = [await open()]
  for (const ms of [9_999, 1]) {
    t.mock.timers.tick(ms)
    counts.push(await open())
  }
  assert.deepEqual(counts, [1, 1, 3])
})

test('a replay lists 1,000 routes', () => {
  const results = new Results(false)
  const plan = planOf(exchange('GET /'))
  const routes = times(1_001, (i) => results.addPlan({ ...plan, route: `${i}` }, '').route)
  assert.deepEqual(routes.slice(-2), ['999', '(other routes)'])
})

test('a compared body has up to 16 MiB, or twice the recorded one', async () => {
  let padding = 0
  using target = await serve((_, response) => response.end('[]'.padEnd(padding)))
  const codeAt = async (recordedBytes: number, bytes: number, ...flags: string[]) => {
    padding = bytes
    const response = { body: '[]'.padEnd(recordedBytes) }
    return (await replay([line('GET /', 0, { response })], target.to, '--compare', ...flags)).code
  }
  assert.deepEqual([await codeAt(2, 16 * MIB), await codeAt(2, 16 * MIB + 1)], [0, 1])
  const small = '--max-body=1KB'
  assert.deepEqual([await codeAt(2_000, 4_000, small), await codeAt(2_000, 4_001, small)], [0, 1])
})

// A value counts with twice its length and 400 bytes.
const textOf = (n: number) => `${n}`.padEnd(56, 'x')

test('each target remembers 16 MiB of correlated values from writes, and 16 MiB of others', () => {
  for (const source of ['write', 'read'] as const) {
    const bindings = new Bindings()
    const add = (n: number) =>
      bindings.set({ text: textOf(n) } as never, new Binding('', 0, source))
    for (let n = 0; n < (16 * MIB) / 512; n++) add(n)
    assert.equal(bindings.hasForgotten, false)
    add(1e6)
    assert.deepEqual([bindings.hasForgotten, bindings.get(textOf(0))], [true, undefined])
  }
})

const oversizedAt = (count: number) => {
  const tally = new CorrelationTally()
  const response = json(times(count, (i) => ({ id: `aaaa1111aaaa${1_000 + i}` })))
  new Correlator(tally).plan(planOf(exchange('POST /', 0, { response })))
  return tally.oversized
}

test('2,000 values of a response are correlated', () => {
  assert.deepEqual([oversizedAt(2_000), oversizedAt(2_001)], [0, 1])
})

test('50,000 differences wait for a request that may explain them', () => {
  const results = new Results(false)
  const [job, result] = [{ plan: planOf(exchange('GET /')), target: '' }, answered({})]
  const add = () =>
    results.add(job as never, result, [{ ...difference('id', '1', '2'), holds: () => true }])
  for (let i = 0; i < 50_000; i++) add()
  assert.equal(results.total.differing, 0)
  add()
  assert.notEqual(results.total.differing, 0)
})

const page = (count: number, text: string) => ({
  headers: [['Content-Type', 'text/html']],
  body: times(count, (i) => `<p id="p${i}">${text}</p>`).join(''),
})

const object = (count: number, text: string) =>
  json(Object.fromEntries(times(count, (i) => [`f${i}`, text])))

test('10,000 differences are found in one body', () => {
  for (const make of [object, page]) {
    const foundIn = (count: number) => compare(make(count, 'a'), make(count, 'b'))
    assert.equal(foundIn(10_000).length, 10_000)
    assert.equal(foundIn(10_001).at(-1)!.replayed, '(more than 10000 differences)')
  }
})

test('100 differences are listed for a route', () => {
  const results = new Results(false)
  const differences = times(102, (i) => difference(`f${i}`, '1', '2'))
  results.add({ plan: planOf(exchange('GET /')) } as never, answered({}), differences)
  const groups = [...results.routes[0]!.findings.keys()]
  assert.deepEqual(groups.slice(99), ['f99', '(other differences)'])
})

const lacks = () => false

test('20 places of noise are listed for a route', () => {
  const noise = new Noise(true)
  const [known, found] = ['bbbb2222', 'cccc3333'].map((text) =>
    compare(object(22, 'aaaa1111'), object(22, text)),
  )
  const circumstances = { inBaseline: lacks, inOtherRun: lacks, inRecording: lacks }
  noise.learn('GET /', known!)
  noise.subtract('GET /', found!, known!, { ...circumstances, slackMs: 0, nowMs: 0, ageMs: 0 })
  assert.match(noise.lines.join(), /\$\.f18, \$\.f19, and others$/)
})

test('a page is compared by its structure up to 500,000 nodes and 512 levels', () => {
  // The document itself is a node.
  for (const [tag, limit] of [
    ['<br>', 499_999],
    ['<div>', 512],
  ] as const) {
    assert.equal(pageDifferences('', tag.repeat(limit)).length > 0, true)
    assert.throws(() => pageDifferences('', tag.repeat(limit + 1)), RangeError)
  }
})

test('middleware may leave 64 MiB of responses unread', async (t) => {
  const unread = new Writable({ write() {} })
  const pipes = { stdin: new PassThrough(), stdout: new PassThrough() }
  const child = Object.assign(new EventEmitter(), pipes, { stdio: { 3: unread } })
  t.mock.method(childProcess, 'spawn', () => child)
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  const format = { write: String, read: (pieces: never) => pieces, hasFeedback: true }
  using middleware = new Middleware('program', format as never, 60_000, assert.fail)
  const output = middleware.apply(Readable.from([]) as never).next()
  middleware.feedBack('x'.repeat(64 * MIB - 1))
  assert.equal(unread.destroyed, false)
  middleware.feedBack('')
  await assert.rejects(output, /does not read the responses on file descriptor 3/)
})
