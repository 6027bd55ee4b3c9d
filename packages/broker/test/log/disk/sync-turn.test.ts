import assert from 'node:assert/strict'
import { test } from 'node:test'

import { inputOutput } from '../../support/faulty-files.ts'
import { LonePublisher } from '../../support/lone-publisher.ts'
import { TOPIC } from '../../support/manual-broker.ts'

/** A session that waits for a sync, which ends when the test says so. */
function awaitSync(connections: number): {
  readonly lone: LonePublisher
  readonly responses: string[]
  readonly endSync: (error: Error | null) => void
} {
  const lone = new LonePublisher()
  const { broker, files } = lone
  const { turn } = broker
  lone.publish(1)
  for (let i = 0; i < 30; i++) if (turn.beginAlone(1 + (i % connections))) turn.run()
  const callbacks: ((error: Error | null) => void)[] = []
  files.syncLater = (_, done) => void callbacks.push(done)
  const ticket = broker.publish(TOPIC, 'invoice')
  broker.run()
  const responses: string[] = []
  const session = { flush: () => void responses.push(broker.outcome(TOPIC, ticket)), close() {} }
  broker.topic(TOPIC).intake.awaitAck({ acked: () => turn.addSession(session) })
  return { lone, responses, endSync: callbacks[0]! }
}

test('with few active connections, the end of a sync sends the response itself', () => {
  const { responses, endSync } = awaitSync(2)
  endSync(null)
  assert.deepEqual(responses, ['acknowledged'])
})

test('a failed sync is reported in the same way', () => {
  const { responses, endSync } = awaitSync(1)
  endSync(inputOutput('fdatasync'))
  assert.match(responses.join(), /EIO/)
})

test('with more connections, the response shares the next turn', () => {
  const { lone, responses, endSync } = awaitSync(3)
  endSync(null)
  assert.deepEqual(responses, [])
  lone.broker.run()
  assert.deepEqual(responses, ['acknowledged'])
})

test('the response joins a turn that is already due', () => {
  const { lone, responses, endSync } = awaitSync(1)
  lone.broker.turn.addTopic({ commit() {} })
  endSync(null)
  assert.deepEqual(responses, [])
  lone.broker.run()
  assert.deepEqual(responses, ['acknowledged'])
})
