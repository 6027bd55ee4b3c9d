import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { Queue } from '../../src/index.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

test('tsq dead counts dead letters by error, and returns or drops one group', async (t) => {
  const { httpAddress: connection } = await startNsqd(t, 1)
  const flag = `--nsqd-http-address=${connection}`
  await using queue = new Queue<number>('mail', { connection, attempts: 1 })
  queue.on('failed', () => {})
  queue.work(
    ({ data }) => {
      throw new Error(data % 5 === 0 ? `timeout after ${data} ms` : `no mailbox for u${data}@x.org`)
    },
    { concurrency: 50 },
  )
  // More than one request can name.
  await queue.addBulk(Array.from({ length: 300 }, (_, data) => ({ data })))
  await until('all are dead', async () => (await queue.counts()).dead === 300)
  await queue.pause()
  const counts = async () => queue.counts().then(({ waiting, dead }) => [waiting, dead])

  const { out } = await tsq('dead', 'groups', 'mail', 'workers', flag)
  assert.match(out, /240 .* Error: no mailbox for \*\n +60 .* Error: timeout after \* ms\n300 dead/)

  const mailbox = ['mail', 'workers', '--error=Error: no mailbox for *', flag]
  assert.match(
    (await tsq('dead', 'return', ...mailbox, '--dry-run')).out,
    /240 messages returned\n/,
  )
  assert.deepEqual(await counts(), [0, 300])
  assert.match((await tsq('dead', 'drop', ...mailbox, '--limit=110')).out, /110 .*, 130 left/)
  assert.match((await tsq('dead', 'return', ...mailbox)).out, /130 messages returned\n/)
  assert.match((await tsq('dead', 'drop', ...mailbox)).out, /: 0 messages dropped\n/)
  assert.equal((await tsq('dead', 'drop', 'mail', 'workers', '--error=', flag)).code, 2)
  assert.equal((await tsq('dead', 'drop', ...mailbox, '--why=requeued')).code, 2)
  assert.deepEqual(await counts(), [130, 60])
})
