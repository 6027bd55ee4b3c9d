import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import type { CallsResponse } from '@tsq/protocol'
import { NsqdProcess, until } from '@tsq/testing'

test('a change that has waited for a paused nsqd is not made, and its repetition is', async () => {
  await using nsqd = await NsqdProcess.start({ killsOnDispose: true })
  const post = (path: string, body: object) =>
    fetch(`http://${nsqd.httpAddress}${path}`, { method: 'POST', body: JSON.stringify(body) })
  const ask = async (call: object): Promise<string> => {
    const calls = [{ topic: 't', id: 'a', ...call }]
    return ((await (await post('/calls', { calls })).json()) as CallsResponse).replies[0]!.outcome
  }
  await nsqd.createTopic('t')
  await nsqd.configureTopic('t', { dedupe_by: 'id', track_ids: true })
  await post('/pub?topic=t&id=a', {})
  const cancel = { op: 'cancel', token: 'once' }
  process.kill(nsqd.pid, 'SIGSTOP')
  const replies = Promise.all([ask(cancel), ask({ op: 'find' })])
  await sleep(3_100)
  process.kill(nsqd.pid, 'SIGCONT')
  assert.deepEqual(await replies, ['unknown', 'unchanged'])
  await until('the cancellation is made', async () => (await ask(cancel)) === 'done')
})
