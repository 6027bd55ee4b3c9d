import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import path from 'node:path'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

const FIXTURE = path.join(import.meta.dirname, '../fixtures/blocked-exit.js')

function run(fifo: string, code: number): Promise<unknown[]> {
  return once(spawn(process.execPath, [FIXTURE, fifo, String(code)], { stdio: 'ignore' }), 'exit')
}

test('a process whose exit is blocked by a DNS lookup ends by a signal', async () => {
  using folder = new TempFolder('exit')
  const fifo = folder.at('fifo')
  execFileSync('mkfifo', [fifo])
  assert.deepEqual(await Promise.all([run(fifo, 0), run(fifo, 1)]), [
    [null, 'SIGTERM'],
    [null, 'SIGKILL'],
  ])
})

test('a lookup that ends in time leaves the exit code as it is', async () => {
  assert.deepEqual(await run('', 3), [3, null])
})
