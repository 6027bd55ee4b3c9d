import assert from 'node:assert/strict'
import { test } from 'node:test'

import { findingsOf } from '../../support/status.ts'
import { consumerOn, stage } from './support.ts'

test('force_retry and max_reported_attempts apply to a consumer on another node', async () => {
  const settings = { retry: '200ms..200ms', force_retry: true, max_reported_attempts: 2 }
  const { relay, publish, pass } = await stage(settings)
  await publish([0])
  const consumer = consumerOn(relay)
  await pass(100)
  for (let i = 1; i <= 2; i++) {
    consumer.respond('REQ', ' 90000')
    await pass(150)
    assert.equal(consumer.received.length, i)
    await pass(250)
  }
  assert.deepEqual(consumer.seen(), ['1/1', '1/2', '1/2'])
})

for (const [userAgent, codes] of [
  ['go-nsq/1.1.0', ['CLIENT_GAVE_UP']],
  ['nsq_tail/1.3.0 tsq-client/0.3.0', []],
] as const) {
  test(`the leader judges a FIN at the sixth attempt by the library: ${userAgent}`, async () => {
    const { leader, relay, publish, pass } = await stage()
    await publish([0])
    const consumer = consumerOn(relay, { identity: { user_agent: userAgent } })
    for (let i = 1; i <= 6; i++) {
      await pass(200)
      if (i < 6) consumer.respond('REQ', ' 0')
    }
    consumer.respond('FIN')
    await pass(200)
    const found = findingsOf([leader]).filter(({ code }) => code === 'CLIENT_GAVE_UP')
    assert.deepEqual(
      found.map(({ code }) => code),
      codes,
    )
  })
}
