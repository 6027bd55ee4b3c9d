import assert from 'node:assert/strict'
import { test } from 'node:test'

import { inputOutput, tooManyOpenFiles } from '../support/faulty-files.ts'
import { faultyBroker, TOPIC } from '../support/manual-broker.ts'

test('a topic can be created again after the sync of its deletion failed', () => {
  const { faulty, broker, files } = faultyBroker({ ackAfter: 'fsync' })
  faulty.fail('syncFolder', inputOutput, /^topics$/)
  broker.delete(TOPIC)
  assert.match(broker.notes.join(), /will retry/)
  faulty.heal()
  assert.equal(broker.publishAndRun(TOPIC, 'again'), 'acknowledged')
  assert.doesNotMatch(files.allFiles().join(), /deleted/)
})

test('a topic can be created after the sync of its first creation failed', () => {
  const { faulty, broker } = faultyBroker({ ackAfter: 'fsync' })
  faulty.fail('syncFolder', inputOutput, /^topics$/)
  assert.throws(() => broker.topic('other'), /EIO/)
  faulty.heal()
  assert.equal(broker.publishAndRun('other', 'first'), 'acknowledged')
})

test('a topic can be created after it failed to open', () => {
  const { faulty, broker } = faultyBroker()
  faulty.fail('readWhole', tooManyOpenFiles)
  assert.throws(() => broker.topic('other'), /EMFILE/)
  faulty.heal()
  assert.equal(broker.publishAndRun('other', 'first'), 'acknowledged')
})
