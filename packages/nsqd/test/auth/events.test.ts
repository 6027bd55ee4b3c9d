import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { allowAll, FakeAuthServer } from '../support/fake-auth-server.ts'
import { runNsqd } from '../support/nsqd.ts'

test("subscribe_only declares its own channel's defaults for events, and nothing more", async (t) => {
  const server = await FakeAuthServer.start()
  t.after(() => server[Symbol.asyncDispose]())
  const authorizations = [{ topic: '.*', channels: ['^mine.*'], permissions: ['subscribe_only'] }]
  server.onQuery = (response) => response.end(allowAll({ authorizations }))
  const options = { authHttpAddresses: [server.address], httpAuth: true, autoCreateTopics: false }
  const nsqd = await runNsqd(t, options)
  const topic = nsqd.broker.topic('t' as TopicName)
  const declare = 'PUT /channel/declare?topic=t'
  const create = 'POST /channel/create?topic=t&from=beginning'
  for (const [line, body, status] of [
    [`${declare}&channel=mine&events=true`, '{}', 200],
    [`${declare}&channel=mine%23ephemeral&events=true`, '{}', 200],
    [`${create}&channel=mine.late&events=true&with=declaration`, '{}', 200],
    [`${declare}&channel=mine`, '{}', 403],
    [`${declare}&channel=other&events=true`, '{}', 403],
    [`${declare}&channel=mine&events=true`, '{"settings":{"ttl":"1s"}}', 403],
    [`${declare}&channel=mine&events=true&hold_for=1h`, '{}', 403],
    [`${declare}&channel=mine&events=true&queue=true`, '{}', 400],
    [`${create}&channel=mine.new&events=true&with=declaration`, '{"defaults":{"ttl":"1s"}}', 403],
    [`${create}&channel=mine.new&events=true&with=settings`, '{"mine.new":{"ttl":"1s"}}', 403],
    ['PUT /channel/declare?topic=missing&channel=mine&events=true', '{}', 404],
  ] as const) {
    const [method, target] = line.split(' ') as [string, string]
    const headers = { authorization: 'Bearer app' }
    const response = await fetch(`http://${nsqd.httpAddress}${target}`, { method, headers, body })
    assert.equal(response.status, status, `${line} ${await response.text()}`)
  }
  const refused = await fetch(
    `http://${nsqd.httpAddress}/channel/declare?topic=t&channel=other&events=true`,
    { method: 'PUT', headers: { authorization: 'Bearer app' }, body: '{}' },
  )
  assert.match(await refused.text(), /subscribe_only/)
  for (const { settings } of topic.channels.values())
    assert.deepEqual([settings.maxAttempts, settings.ttl], [5, 'unset'])
  assert.equal(nsqd.broker.find('missing'), undefined)
})
