import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MAX_NAME_BYTES, type TopicName } from '@tsq/protocol'

import { deadTopicName, recordTopicName } from '../../src/base/dead-letter-names.ts'
import { groupLogs } from '../../src/mounts/log-groups.ts'

test('a topic is grouped with its dead letters and records, however their names are shortened', () => {
  for (let length = 1; length <= MAX_NAME_BYTES; length++) {
    for (const channel of ['c', 'eu.billing', 'c'.repeat(MAX_NAME_BYTES)]) {
      const topic = 't'.repeat(length) as TopicName
      const kept = [deadTopicName(topic, channel)!, recordTopicName(topic, channel)!].toSorted()
      assert.deepEqual(groupLogs([...kept, 'z' as TopicName, topic]), [[topic, ...kept], ['z']])
    }
  }
})

test('topics share a group only through a log that could belong to either', () => {
  const groups = [['a', 'a.eu', 'a.eu.c.dead'], ['a.us'], ['b'], ['b.eu'], ['gone.c.dead']]
  assert.deepEqual(groupLogs(groups.flat().toReversed() as TopicName[]), groups)
})
