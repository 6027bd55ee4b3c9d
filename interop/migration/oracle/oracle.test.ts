import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED, TempFolder } from '@tsq/testing'

import { buildReference } from '../../build.ts'
import { prepareOrSkip } from '../../skip.ts'
import { checkSeed, compare } from './compare.ts'
import { startNsq } from './nsq.ts'

for (let seed = SEED; seed < SEED + 4; seed++) {
  void test(`tsq delivers what a restarted NSQ delivers, seed ${seed}`, async (t) => {
    if ((await prepareOrSkip(t, () => buildReference('nsqd'))) === undefined) return
    t.diagnostic(JSON.stringify(await checkSeed(seed)))
  })
}

void test('tsq also delivers what NSQ loses by a kill before its first sync', async (t) => {
  if ((await prepareOrSkip(t, () => buildReference('nsqd'))) === undefined) return
  using folder = new TempFolder('import-oracle')
  await using nsq = await startNsq(folder.path, ['--mem-queue-size=0', '--sync-timeout=1h'])
  await nsq.publish('orders', 'one', 'two')
  // This writes nsqd.dat before it returns.
  await nsq.postOk('/topic/pause?topic=orders')
  await nsq.end('SIGKILL')
  await nsq.restart()
  assert.equal((await nsq.topic('orders'))?.depth, 0)
  await nsq.end('SIGKILL')
  assert.deepEqual(await compare(folder.path, true), { messages: 2, badFiles: 0, rescued: 2 })
})
