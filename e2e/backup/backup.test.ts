import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { backUpUnderLoad, startNsqd, TSQ } from './under-load.ts'

void test('a backup taken under load has every message that was acknowledged and pending', async (t) => {
  const verified = await backUpUnderLoad(1)
  t.diagnostic(`${verified} messages`)
  assert.ok(verified > 2_000)
})

void test('the commands overwrite nothing and refuse a damaged backup', async () => {
  using folder = new TempFolder('backup')
  const tsq = (args: string, input: Buffer | string = ''): string => {
    const options = { cwd: folder.path, input, encoding: 'utf8' } as const
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      [TSQ, ...args.split(' ')],
      options,
    )
    return `${status} ${stdout}${stderr}`
  }
  await using nsqd = await startNsqd(folder.at('live'))
  await nsqd.post('/pub?topic=orders', 'one')
  assert.match(tsq('backup live b'), /^0 backed up 1 topic, /)
  assert.equal(statSync(folder.at('b')).mode & 0o777, 0o600)
  assert.match(tsq('backup live b'), /^1 .*b already exists/)
  assert.match(tsq('restore --dry-run b'), /^0 verified 1 topic, /)
  assert.match(
    tsq('restore - new', readFileSync(folder.at('b')).subarray(0, -1)),
    /^1 .*the backup is damaged: it is truncated/,
  )
  assert.match(tsq('backup live'), /^2 .*missing <file>/)
  // None of these gets as far as a connection.
  const nats = '--replicate-to=nats://127.0.0.1:1'
  assert.match(tsq(`backup ${nats} live c`), /^2 .*give either <data-path>/)
  assert.match(tsq(`restore ${nats} b`), /^1 .*this is the backup of one node/)
  assert.match(tsq('restore --topic=orders b new'), /^2 .*are for a cluster's backup/)
  assert.equal(existsSync(folder.at('new/topics')), false)
  assert.deepEqual(readdirSync(folder.path).toSorted(), ['b', 'live', 'new'])
})
