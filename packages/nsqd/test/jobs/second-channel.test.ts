import assert from 'node:assert/strict'
import { test } from 'node:test'

import { REQUIRED, SERVER_DEFAULTS } from '@tsq/admin/queue-settings'

import { runNsqd } from '../support/nsqd.ts'
import { adminOf } from './support.ts'

const queue = (settings = {}) => ({
  settings: { ...REQUIRED, ...settings },
  defaults: SERVER_DEFAULTS,
})

test("a queue's second channel gets one warning, which nsqd does not log", async (t) => {
  const logged: string[] = []
  const admin = adminOf(t, [await runNsqd(t, {}, (line) => logged.push(line))])
  const declare = async (channel: string, given: object = queue()) =>
    (await admin.declare('t', channel, given)).warnings.join()
  assert.equal(await declare('audit', { settings: { max_attempts: 3 } }), '')
  assert.equal(await declare('critical'), '')
  assert.match(await declare('low'), /channel low beside critical\. Each channel gets every job/)
  for (const channel of ['low', 'critical', 'live#ephemeral'])
    assert.equal(await declare(channel), '')
  assert.equal(await declare('search', { settings: { max_attempts: 3 } }), '')
  await admin.createChannel('t', 'planned')
  assert.equal(await declare('planned'), '')
  assert.doesNotMatch(logged.join(), /every job/)
})

test('channels that divide the jobs by filters get no warning', async (t) => {
  const admin = adminOf(t, [await runNsqd(t)])
  const declare = async (channel: string, settings = {}) =>
    (await admin.declare('t', channel, queue(settings))).warnings.join()
  assert.equal(await declare('a', { filter: 'name in a' }), '')
  assert.equal(await declare('b', { filter: 'name in b' }), '')
  assert.match(await declare('workers'), /channel workers beside a/)
})
