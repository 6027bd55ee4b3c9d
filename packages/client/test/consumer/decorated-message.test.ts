// Programs add properties to their messages and wrap their methods.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Message } from '../../src/consumer/message.ts'
import { consumerOf, deliver, finalCommands, id } from '../support/consumers.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'

async function responsesTo(handler: (message: Message) => void): Promise<string[]> {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake)
  consumer.on('handlerError', () => {})
  consumer.run((message) => {
    setImmediate(() => void consumer.close())
    handler(message)
  })
  await deliver(fake, 1)
  return (await finalCommands(fake)).filter((line) => line !== 'CLS')
}

void test('the automatic REQ calls a wrapped requeue', async () => {
  const responses = await responsesTo((message) => {
    const requeue = message.requeue.bind(message)
    message.requeue = () => requeue(5)
    throw new Error('down')
  })
  assert.deepEqual(responses, [`REQ ${id(0)} 5`])
})

function own(): void {}

for (const name of ['data', 'signal', 'respond', 'deadLetter', 'lease', 'fail']) {
  void test(`a handler may set its own message.${name}`, async () => {
    const responses = await responsesTo((message) => {
      Object.assign(message, { [name]: own })
      assert.equal(Reflect.get(message, name), own)
      // Ignored after the automatic FIN. Without one, it keeps close() from waiting.
      setImmediate(() => message.requeue(1))
    })
    assert.deepEqual(responses, [`FIN ${id(0)}`])
  })
}
