import assert from 'node:assert/strict'
import { test } from 'node:test'

import { samplePointer } from '@tsq/broker'

import type { Nsqd } from '../../src/index.ts'
import { call } from '../support/http.ts'
import { runNsqd, temporaryFolder } from '../support/nsqd.ts'

const fallback = (n: number) => `0000000${n}-0a1b-8c3d-8a1b-2c3d74737100`
const EVENT = '{"id":"e1"}'

/** Whether the message was stored. */
async function publish(nsqd: Nsqd, id: string | undefined, body: string): Promise<boolean> {
  const { log } = nsqd.broker.topic('t' as never).parts[0]!
  const before = log.committedSequence
  const target = `/pub?topic=t${id === undefined ? '' : `&id=${id}`}`
  assert.equal((await call(nsqd.httpAddress, 'POST', target, body)).status, 200)
  return log.committedSequence > before
}

test('a fallback id ranks below the id in the body, also after a restart', async (t) => {
  const topics = [{ match: 't', dedupe_by: 'json:/id' }]
  const options = { dataPath: await temporaryFolder(t), topics }
  const first = await runNsqd(t, options)
  const others = ['{}', '{"id":""}', 'not JSON']
  assert.ok(await publish(first, fallback(1), EVENT))
  for (const [i, body] of others.entries()) assert.ok(await publish(first, fallback(i + 2), body))
  const checkRepeats = async (nsqd: Nsqd) => {
    for (const id of [fallback(1), fallback(9), undefined, 'e1'])
      assert.equal(await publish(nsqd, id, EVENT), false, id)
    for (const [i, body] of others.entries())
      assert.equal(await publish(nsqd, fallback(i + 2), body), false, body)
  }
  await checkRepeats(first)
  await first.close()
  const second = await runNsqd(t, options)
  await checkRepeats(second)
  assert.ok(await publish(second, fallback(8), '{}'))
  // Each of these is an application's own id.
  const id = fallback(1)
  for (const own of ['own', id.replace('-8c', '-4c'), id.replace(/0$/, '1'), `${id}0`])
    assert.ok(await publish(second, own, EVENT), own)
  await second.close()
})

for (const [mode, stored] of [
  ['id', [true, false, true]],
  ['body', [true, false, false]],
] as const) {
  test(`dedupe_by=${mode} treats a fallback id as any other`, async (t) => {
    const nsqd = await runNsqd(t, { topics: [{ match: 't', dedupe_by: mode }] })
    for (const [i, n] of [1, 1, 2].entries())
      assert.equal(await publish(nsqd, fallback(n), EVENT), stored[i])
  })
}

test('a fallback id does not hide a pointer that matches nothing', async (t) => {
  const nsqd = await runNsqd(t)
  await publish(nsqd, fallback(1), EVENT)
  const { log } = nsqd.broker.topic('t' as never).parts[0]!
  const matches = (pointer: string) => samplePointer(log, 1, pointer, '##id').isMatched
  assert.deepEqual([matches('json:/id'), matches('json:/Id')], [true, false])
})
