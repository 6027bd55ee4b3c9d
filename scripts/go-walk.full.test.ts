// Runs the walk over the Go library's functions, methods and options, which needs no server.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import path from 'node:path'
import { test } from 'node:test'

import { missingTool } from '@tsq/testing'

const LIBRARY = path.resolve(import.meta.dirname, '../../clients/go')
/** As in clients/check, so that the two share Go's cache. */
const FLAGS = ['-trimpath', '-gcflags=all=-dwarf=false']
const OLDEST_MINOR = 27

function goMissing(): string | false {
  const { stdout } = spawnSync('go', ['env', 'GOVERSION'], { encoding: 'utf8' })
  const minor = Number(/go1\.(\d+)/.exec(stdout)?.[1] ?? 0)
  return minor < OLDEST_MINOR && missingTool(`Go 1.${OLDEST_MINOR}`, 'see https://go.dev/dl')
}

// With an empty cache, Go first compiles its standard library.
const options = { skip: goMissing(), timeout: 600_000 }

test('no call of the Go library ignores what it was given', options, () => {
  const args = ['test', ...FLAGS, '-vet=off', '-v', '-run=^TestWalk$', '.']
  const { stdout, stderr } = spawnSync('go', args, {
    cwd: LIBRARY,
    env: { ...process.env, CGO_ENABLED: '0', GOWORK: 'off' },
    encoding: 'utf8',
  })
  assert.match(stdout, /^--- PASS: TestWalk /m, stdout + stderr)
})
