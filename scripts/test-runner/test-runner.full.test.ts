import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import path from 'node:path'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { TempFolder } from '@tsq/testing'

import { PACKAGE_FOLDERS } from '../workspaces.ts'
import { costOf } from './costs.ts'
import { formatSummary } from './format.ts'
import { Progress } from './progress.ts'
import { runFile } from './run-file.ts'
import { schedule } from './schedule.ts'
import { findTests } from './suites.ts'
import { readTimes, recordTimes } from './times.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const files = findTests(ROOT)
const quick = files.filter(({ suite }) => suite === 'quick').map(({ source }) => source)

async function summaryOf(code: string, timeoutMs?: number) {
  using folder = new TempFolder('runner')
  const entry = folder.at('a.test.mjs')
  writeFileSync(entry, `import { after, describe, test } from 'node:test'\n${code}`)
  const result = await runFile({ source: 'a.test.ts', entry }, { cwd: ROOT, seed: '7', timeoutMs })
  return formatSummary([result], '7', 0)
}

test('the summary names each failure, its cause and the command that reproduces it', async () => {
  const summary = await summaryOf(`describe('suite', () => {
    test('breaks', () => { throw new Error('seed ' + process.env.TSQ_SEED) })
    test('holds', () => {})
  })`)
  assert.match(summary, /Failed: breaks\n# +Error: seed 7\n[^]*TSQ_SEED=7 npm test -- a.test.ts/)
  assert.match(summary, /# tests 2\n# pass 1\n# fail 1\n/)
  assert.doesNotMatch(summary, /holds/)
})

for (const [name, code, expected] of [
  ['throws while loading', `throw new Error('broken')`, /exited with 1[^]*broken/],
  ['has no tests', '', /no tests/],
  ['exits early', `test('a', () => {}); test('b', () => process.exit(0))`, /no tests/],
  ['throws after its tests', `test('a', () => { setTimeout(() => { throw 1 }, 20) })`, /Failed/],
  ['has a failing hook', `describe('s', () => { after(() => x); test('a') })`, /x is not defined/],
  ['skips a suite', `describe('s', { skip: 'why' }, () => test('a'))`, /skipEach/],
  ['has a todo test', `test('a', { todo: true }, () => x)`, /todo test/],
  ['skips without a reason', `test('a', { skip: true })`, /without a reason/],
] as const) {
  test(`a file fails if it ${name}`, async () => {
    const summary = await summaryOf(code)
    assert.match(summary, expected)
    assert.match(summary, /# fail 1\n/)
  })
}

test('a file that never exits times out', async () => {
  const summary = await summaryOf(`test('a', () => { setInterval(() => {}, 1000) })`, 200)
  assert.match(summary, /Failed: timed out after 200 ms/)
})

/** A test that starts a process, which stays connected to `port` for as long as it lives. */
const leaksDaemon = (port: number) => `
  import { spawn } from 'node:child_process'
  test('a', () => {
    spawn(process.execPath, ['-e', 'net.connect(${port}, "127.0.0.1").once("data", () => console.log())'])
      .stdout.once('data', () => process.exit(1))
    return new Promise(() => {})
  })`

test('the processes that a file leaves behind are killed', { timeout: 60_000 }, async (t) => {
  const server = createServer().listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const summary = summaryOf(leaksDaemon((server.address() as AddressInfo).port))
  const [daemon] = (await once(server, 'connection')) as [Socket]
  t.after(() => daemon.destroy())
  daemon.resume().write('connected')
  await once(daemon, 'close')
  assert.match(await summary, /exited with 1/)
})

const needsTool = (ci: string) => `
  import { commandMissing, skipEach } from '${import.meta.resolve('@tsq/testing')}'
  process.env.CI = '${ci}'
  const { before, it } = skipEach(commandMissing('no-such-tool', 'install it'))
  describe('suite', () => { before(() => x); it('a', () => x); it('b', () => x) })`

test('a missing tool skips each test with instructions, and fails with CI=true', async () => {
  assert.match(
    await summaryOf(needsTool('')),
    /2 {2}no-such-tool not found: install it[^]*# fail 0\n# skipped 2\n/,
  )
  assert.match(await summaryOf(needsTool('true')), /required because CI=true[^]*# fail 1\n/)
})

test('jobs start longest first and stay within the budget', async () => {
  const jobs = [1, 1, 0.5, 0.5, 9].map((cores, seconds) => ({ cores, seconds }))
  const started: number[] = []
  const loads: number[] = []
  let load = 0
  await schedule(jobs, 2, async ({ cores, seconds }) => {
    started.push(seconds)
    loads.push((load += cores))
    await setImmediate()
    load -= cores
  })
  assert.deepEqual(started, [4, 3, 2, 1, 0])
  assert.deepEqual(loads, [9, 0.5, 1, 2, 2])
})

test('the quick suite covers every package and the simulator', () => {
  const packages = [...PACKAGE_FOLDERS.values()].map((folder) => `${folder}/`)
  for (const prefix of [...packages, 'packages/nsqd/test/simulation/']) {
    assert.ok(
      quick.some((source) => source.startsWith(prefix)),
      prefix,
    )
  }
})

test('no quick test needs an installed tool', () => {
  const usesTool = /skip.*\b((?!ipv6)\w+Missing|missingTool|whyNoCapture)\(|= \w+Missing\(\)/
  // The walk over the library for Python is skipped where only Node is installed.
  const others = quick.filter((source) => !/^scripts\/(test-runner\/|python-walk\.)/.test(source))
  const found = others.filter((source) =>
    usesTool.test(readFileSync(path.join(ROOT, source), 'utf8')),
  )
  assert.deepEqual(found, [], `rename to *.full.test.ts: ${found.join(', ')}`)
})

test('a file reserves the share of a core that it was measured to use', () => {
  const costs = [1, 8, 15].map((cpuSeconds) => costOf('e2e/a.test.ts', { seconds: 10, cpuSeconds }))
  assert.deepEqual(
    costs.map(({ cores }) => cores),
    [0.5, 0.8, 1.5],
  )
  assert.equal(costOf('e2e/a.test.ts', undefined).cores, 1)
})

test("V8's background threads do not make a package's test run alone", () => {
  assert.ok(costOf('packages/a/test/a.test.ts', { seconds: 10, cpuSeconds: 16 }).cores <= 1)
})

test('a file that starts a NATS cluster runs alone', () => {
  const clustered = files.filter(({ source }) =>
    /\b(Nats|Replicated)Cluster\.start\(/.test(readFileSync(path.join(ROOT, source), 'utf8')),
  )
  assert.ok(clustered.length > 0)
  assert.deepEqual(
    clustered.filter(({ cores }) => cores !== Infinity),
    [],
  )
})

test('recording replaces the measured times, keeps the others and drops files that are gone', () => {
  using root = new TempFolder('runner')
  mkdirSync(root.at('scripts/test-runner'), { recursive: true })
  writeFileSync(root.at('scripts/test-runner/times.tsv'), '1\t1\ta\r\n2\t1\tb\r\n3\t1\tgone\r\n')
  recordTimes(root.path, ['b', 'a', 'new'], new Map([['a', { seconds: 7.04, cpuSeconds: 0.5 }]]))
  assert.deepEqual(Object.fromEntries(readTimes(root.path)), {
    a: { seconds: 7, cpuSeconds: 0.5 },
    b: { seconds: 2, cpuSeconds: 1 },
  })
})

test('a resumed run remembers only what passed', () => {
  using folder = new TempFolder('runner')
  new Progress(folder.at('progress')).pass('a')
  const resumed = new Progress(folder.at('progress'))
  assert.deepEqual(
    ['a', 'b'].map((name) => resumed.hasPassed(name)),
    [true, false],
  )
})

test('every model and simulation has a short form in the quick suite', () => {
  const models = files
    .map(
      ({ source }) => /^(.*(?:\bmodel|simulation|crash-states))\.full\.test\.ts$/.exec(source)?.[1],
    )
    .filter((stem) => stem !== undefined)
  assert.ok(models.length >= 10)
  assert.deepEqual(
    models.filter((stem) => !quick.includes(`${stem}.test.ts`)),
    [],
  )
})
