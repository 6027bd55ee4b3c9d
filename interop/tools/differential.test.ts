// Our utilities compared with NSQ's, on our nsqd.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compareTools, consume, start, startOne } from './comparison.ts'

compareTools('ours')

void test('--since ends with 1 where an nsqd cannot begin in the past', async (t) => {
  const nsqd = await start(t, 'reference')
  if (nsqd === undefined) return
  const flags = [...consume(nsqd, 't'), '--since=1h']
  const tool = await startOne(t, 'ours', 'nsq_tail', flags)
  const why = `--since: nsqd ${nsqd.tcpAddress} does not support starting a channel in the past`
  await assert.rejects(tool.output(), (error: Error) => error.message.includes(why))
})
