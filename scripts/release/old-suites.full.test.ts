import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

const ROOT = realpathSync(path.resolve(import.meta.dirname, '../../..'))
/** Stands in for a release's test runner: reports what a test would get, and fails. */
const RUNNER = `const { existsSync, realpathSync } = require('node:fs')
console.log(JSON.stringify({
  folder: process.cwd(),
  args: process.argv.slice(2),
  nsqd: realpathSync('packages/tsq/bin/nsqd.js'),
  client: realpathSync('node_modules/@tsq/client/package.json'),
  hasPackage: existsSync('dist/tsq/bin/tsq.js') && existsSync('clients/go/go.mod'),
}))
process.exitCode = 3`

interface Report {
  folder: string
  args: string[]
  nsqd: string
  client: string
  hasPackage: boolean
}

function oldSuites(...args: string[]) {
  const program = path.join(import.meta.dirname, 'old-suites.js')
  return spawnSync(process.execPath, [program, ...args], { encoding: 'utf8' })
}

function fakeRelease() {
  const release = new TempFolder('old-suites')
  for (const [file, text] of Object.entries({
    'scripts/dist/test.js': RUNNER,
    'scripts/package.json': '{}',
    'packages/tsq/bin/nsqd.js': 'old',
    'packages/tsq/dist/src/index.js': 'old',
    'node_modules/@tsq/client/package.json': '{}',
  })) {
    mkdirSync(path.dirname(release.at(file)), { recursive: true })
    writeFileSync(release.at(file), text)
  }
  return release
}

test("a copy of the release runs its suites with this checkout's commands, and is removed", () => {
  using release = fakeRelease()
  const { status, stdout, stderr } = oldSuites(release.path)
  assert.equal(status, 3, stderr)
  const { folder, args, nsqd, client } = JSON.parse(stdout) as Report
  assert.deepEqual(args, ['e2e', 'interop', 'packages/tsq', 'companions'])
  assert.equal(nsqd, path.join(ROOT, 'packages/tsq/bin/nsqd.js'))
  assert.equal(client, path.join(folder, 'node_modules/@tsq/client/package.json'))
  assert.equal(existsSync(folder), false)
  assert.equal(readFileSync(release.at('packages/tsq/bin/nsqd.js'), 'utf8'), 'old')
  assert.ok(existsSync(nsqd))
})

test('--libraries replaces the client and the package too, and test paths reach the runner', () => {
  using release = fakeRelease()
  const { stdout } = oldSuites('--libraries', '--jobs=1', release.path, 'e2e/client')
  const { args, client, hasPackage } = JSON.parse(stdout) as Report
  assert.ok(hasPackage)
  assert.deepEqual(args, ['--jobs=1', 'e2e/client'])
  assert.equal(client, path.join(ROOT, 'packages/client/package.json'))
})

test('an unknown commit and an unbuilt folder are usage errors', () => {
  using empty = new TempFolder('old-suites')
  for (const [release, message] of [
    ['no-such-release', /neither a folder nor a commit/],
    [empty.path, /is not a built checkout/],
  ] as const) {
    const { status, stderr } = oldSuites(release)
    assert.equal(status, 2)
    assert.match(stderr, message)
  }
})
