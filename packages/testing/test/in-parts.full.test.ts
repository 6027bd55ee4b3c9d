import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readdirSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { resolveCommit } from '../src/checkout.ts'
import { TempFolder } from '../src/temp-folder.ts'
import { moduleFile } from '../src/paths.ts'

const PROGRAM = `import { runInParts } from '${moduleFile(import.meta, '../src/in-parts')}'
await runInParts({ name: 'demo', unit: 'seeds', goal: 3 }, (seed) => {
  if (seed === Number(process.env.BAD_SEED)) process.exitCode = 1
  return 1
})`

function runnerIn(folder: TempFolder) {
  writeFileSync(folder.at('main.mjs'), PROGRAM)
  return (badSeed: string, ...args: string[]) =>
    spawnSync(process.execPath, [folder.at('main.mjs'), ...args], {
      encoding: 'utf8',
      env: { TMPDIR: folder.path, TEMP: folder.path, BAD_SEED: badSeed, TSQ_SEED: '1' },
    })
}

test('a resumed run still fails until it is restarted', () => {
  using folder = new TempFolder('in-parts')
  const run = runnerIn(folder)
  assert.equal(run('2').status, 1)
  const resumed = run('none')
  assert.equal(resumed.status, 1)
  assert.match(resumed.stdout, /first failure was at 2/)
  assert.equal(run('none', '--from=1').status, 0)
})

test('a resumed run says if it began on another commit', () => {
  using folder = new TempFolder('in-parts')
  const run = runnerIn(folder)
  assert.doesNotMatch(run('none').stdout, /another commit/)
  const file = readdirSync(folder.path).find((name) => name.endsWith('.json'))!
  writeFileSync(folder.at(file), JSON.stringify({ next: 2, done: 1, ms: 0, commit: 'abc' }))
  assert.match(run('none').stdout, /began on another commit, abc/)
})

test('without TSQ_SEED, the first seed comes from the commit', () => {
  using folder = new TempFolder('in-parts')
  writeFileSync(folder.at('main.mjs'), PROGRAM)
  const env = { ...process.env, TMPDIR: folder.path, TEMP: folder.path, TSQ_SEED: '' }
  const { stdout } = spawnSync(process.execPath, [folder.at('main.mjs')], { encoding: 'utf8', env })
  const first = Number.parseInt(resolveCommit('HEAD')?.slice(0, 6) ?? '0', 16) + 1
  assert.match(stdout, new RegExp(`, ${first} to ${first + 2} in this part`))
})
