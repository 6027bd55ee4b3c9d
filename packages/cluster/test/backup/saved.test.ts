import assert from 'node:assert/strict'
import { test } from 'node:test'

import { FRESH_STATE } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { topicsOf } from '../../src/backup/saved.ts'
import type { ShardLog } from '../../src/backup/shard-logs.ts'
import { type Conversions, emptyEntry } from '../../src/partitions/catalog/entry.ts'

/** The logs that a restore takes from a shard with the sealed copy of a topic and its dead letters. */
function restoredLogs(conversions: Conversions): string[] {
  const names = ['q', 'q.c.dead'] as TopicName[]
  const conversion = { topic: 'q', id: 'x', end: 1 }
  const logOf = (name: TopicName): ShardLog => {
    const state: ShardLog['state'] = { ...FRESH_STATE, name, epoch: 1, conversion }
    return { state } as ShardLog
  }
  const logs = new Map(names.map((name) => [name, logOf(name)]))
  const topics = topicsOf({
    id: 'backup',
    createdAt: '',
    schedules: [],
    losses: [],
    entries: [{ ...emptyEntry(names[0]!), created: 1, conversions }],
    shards: new Map([[1, { key: 'key', logs }]]),
  })
  return topics.filter((one) => one.logs.size > 0).map(({ name }) => name)
}

test("the copy of a node's log is restored only if its conversion was committed", () => {
  assert.deepEqual(restoredLogs({ committed: ['x'], cancelled: [] }), ['q', 'q.c.dead'])
  assert.deepEqual(restoredLogs({ committed: [], cancelled: ['x'] }), [])
  assert.deepEqual(restoredLogs({ committed: ['earlier'], cancelled: [] }), [])
})
