import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { Admin } from '@tsq/admin/api'

import { TopicCheck } from '../src/relay/topic-check.ts'

test('1,000 topics are checked for dedupe_by, every 10 min', async (t) => {
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  t.mock.method(Admin.prototype, 'topicSettings', () =>
    Promise.resolve({ nodes: [{ settings: {} }] }),
  )
  const warned: string[] = []
  const check = new TopicCheck(
    { nsqd: 'nsqd.invalid:1' },
    () => 1,
    (topic) => warned.push(topic),
  )
  t.after(() => check.close())
  const checkedAt = async (ms: number) => {
    nowMs = ms
    check.expire()
    await settled()
    for (let i = 0; i <= 1_000; i++) check.add(`t${i}`)
    await settled()
    return warned.splice(0).length
  }
  assert.equal(await checkedAt(0), 1_000)
  assert.equal(await checkedAt(599_999), 0)
  assert.equal(await checkedAt(600_000), 1_000)
})
