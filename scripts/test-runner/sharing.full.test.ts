import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { runFiles } from './run-file.ts'
import { groupFiles } from './sharing.ts'
import { findTests } from './suites.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const PASSES = `test('holds', () => new Promise((resolve) => setTimeout(resolve, 5)))`

async function run(...codes: string[]) {
  using folder = new TempFolder('runner')
  const files = codes.map((code, i) => {
    const entry = folder.at(`${i}.test.mjs`)
    writeFileSync(entry, `import { test } from 'node:test'\n${code}`)
    return { source: `${i}.test.ts`, entry }
  })
  return await runFiles(files, { cwd: ROOT, seed: '7' })
}

test('each file of a shared process has its own outcome', async () => {
  const results = await run(PASSES, `${PASSES}; test('breaks', () => x)`, '', PASSES)
  assert.deepEqual(
    results.map(({ passed, failures }) => [passed, ...failures.map(({ name }) => name)]),
    [[1], [1, 'breaks'], [0, 'reported no tests'], [1]],
  )
})

test('each file gets the same random numbers', async () => {
  const draws = `test('a', { skip: String(Math.random()) })`
  const [first, second] = await run(draws, draws)
  assert.equal(first!.skips.length, 1)
  assert.deepEqual(first!.skips, second!.skips)
})

for (const [name, code] of [
  ['throws while loading', `${PASSES}; throw new Error('broken')`],
  ['exits early', `test('a', () => process.exit(0))`],
  ['throws after its tests', `test('a', () => { setTimeout(() => { throw 1 }, 1) })`],
] as const) {
  test(`a shared process fails if a file ${name}`, async () => {
    for (const results of [await run(code, PASSES), await run(PASSES, code)]) {
      assert.ok(results.some(({ failures }) => failures.length > 0))
    }
  })
}

for (const [code, processes] of [
  [`Number(process.env['TSQ_RUNS'] ?? 5)`, 1],
  ['nsqd.process.tcpAddress', 1],
  ['mock.fn()', 1],
  ['t.mock.timers.enable()', 1],
  [`process.env['TSQ_RUNS'] = '5'`, 2],
  ['process.memoryUsage()', 2],
  ['mock.timers.enable()', 2],
  ["FaultyFiles, '@tsq/testing/file-faults'", 2],
  ['after(close)', 2],
] as const) {
  test(`two files with ${code} run in ${processes} processes`, () => {
    using root = new TempFolder('runner')
    const source = 'packages/a/a.test.ts'
    mkdirSync(root.at('packages/a'), { recursive: true })
    writeFileSync(root.at(source), code)
    const file = {
      source,
      entry: '',
      suite: 'quick',
      isRecorded: true,
      seconds: 1,
      cores: 1,
    } as const
    assert.equal(groupFiles(root.path, [file, file]).length, processes)
  })
}

test('every file is in exactly one group, and one that must run alone still does', () => {
  const files = findTests(ROOT)
  const groups = groupFiles(ROOT, files)
  const grouped = groups.flatMap((group) => group.files)
  assert.equal(grouped.length, files.length)
  assert.equal(new Set(grouped).size, files.length)
  assert.ok(groups.length < files.length)
  const shared = groups.filter((group) => group.files.length > 1).flatMap((group) => group.files)
  assert.ok(shared.every(({ cores }) => cores < Infinity))
})
