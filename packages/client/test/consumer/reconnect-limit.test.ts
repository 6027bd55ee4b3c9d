import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Message } from '../../src/consumer/message.ts'
import { consumerOf, deliver, gate } from '../support/consumers.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'

async function reconnect(fake: FakeNsqd): Promise<void> {
  fake.last.destroy()
  await fake.until(() => fake.sessions[1]?.commands.length === 2, 'a new subscription')
}

void test('handlers from before a reconnect count towards maxInFlight', async () => {
  await using fake = await FakeNsqd.start()
  await using consumer = consumerOf(fake, { maxInFlight: 2 }).on('error', () => {})
  const gates = [gate(), gate(), gate(), gate()]
  let started = 0
  consumer.run(() => gates[started++]!.opened)
  await deliver(fake, 2)
  await fake.until(() => started === 2, 'two handlers')
  await reconnect(fake)
  await deliver(fake, 2)
  await fake.until(() => consumer.stats.messagesReceived === 4, 'the redeliveries')
  const counts = [started]
  gates[0]!.open()
  await fake.until(() => started > 2, 'a third handler')
  counts.push(started)
  for (const one of gates) one.open()
  await fake.until(() => started === 4, 'all handlers')
  assert.deepEqual(counts, [2, 3])
})

void test('a handler that hangs counts only until its message would have timed out', async () => {
  await using fake = await FakeNsqd.start({ identify: { msg_timeout: 400 } })
  await using consumer = consumerOf(fake, { closeTimeoutMs: 0 }).on('error', () => {})
  let started = 0
  consumer.run(() => (started++ === 0 ? gate().opened : undefined))
  await deliver(fake, 1)
  await fake.until(() => started === 1, 'a handler')
  await reconnect(fake)
  await deliver(fake, 1)
  await fake.until(() => consumer.stats.messagesFinished === 1, 'the redelivery is handled')
})

void test('leaving a loop waits for a task whose connection is lost', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, { maxInFlight: 2 }).on('error', () => {})
  const messages: Message[] = []
  void deliver(fake, 2)
  for await (const message of consumer) {
    if (messages.push(message) === 1) continue
    fake.last.destroy()
    message.finish()
    setTimeout(() => messages[0]!.finish(), 150)
    break
  }
  assert.equal(messages[0]!.hasResponded, true)
})
