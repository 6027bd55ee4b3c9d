import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'

import { LINUX_ONLY, TempFolder } from '@tsq/testing'

import { overSsh, STEP_MS } from '../../src/cluster/ssh.ts'

function useSsh(t: TestContext, folder: TempFolder, script: string): void {
  writeFileSync(folder.at('ssh'), `#!/bin/sh\n${script}`, { mode: 0o755 })
  const { PATH } = process.env
  process.env['PATH'] = `${folder.path}:${PATH}`
  t.after(() => void (process.env['PATH'] = PATH))
}

test('the machine ends a step at its time limit', { skip: LINUX_ONLY }, async (t) => {
  using folder = new TempFolder('ssh')
  useSsh(t, folder, 'for command; do :; done; exec sh -c "$command"')
  const remote = overSsh('root')
  assert.equal(await remote('a', 'cat', { input: Buffer.from('in time') }), 'in time')
  const script = `sleep 20; touch ${folder.at('late')}`
  await assert.rejects(remote('a', script, { limitMs: 100 }), /on a has not ended within 100ms/)
  assert.ok(!existsSync(folder.at('late')))
})

test('a connection that hangs is given up', { skip: LINUX_ONLY }, async (t) => {
  using folder = new TempFolder('ssh')
  useSsh(t, folder, 'exec sleep 20')
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const step = overSsh('root')('a', 'true')
  t.mock.timers.tick(2 * STEP_MS)
  await assert.rejects(step, /on a has not ended within 5m/)
})
