import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TOPIC_ENTRY } from '../../../src/partitions/catalog/entry-format.ts'
import * as json from '../../../src/json-codec.ts'

const STORED =
  '{"format":1,"name":"t","version":9,"confirmed":8,"settings":{"retention":{"value":null,"version":2}},' +
  '"channels":[{"name":"c","settings":{},"created":3,"paused":{"value":false,"version":4},"deleted":1}],"partitionCount":2,' +
  '"operations":[{"value":{"kind":"empty"},"version":5},{"value":{"kind":"seek","channel":"c",' +
  '"place":{"kind":"message","id":"0123456789abcdef"},"publishedMs":7,"keepsUnread":true},"version":6}],"requests":["r"],' +
  '"created":1,"layout":{"generation":7,"partitions":[{"shard":0,"idPrefix":1}],"retired":[{"shard":1,"idPrefix":2}],' +
  '"formerCounts":{"2":7},"resize":{"count":3,"untilMs":10},"deleteRequests":{"a:4151":8}}}'

test('a stored entry is decoded, and encoded to the same bytes', () => {
  const entry = json.parse(TOPIC_ENTRY, STORED)
  assert.deepEqual(entry.layout?.retired, [{ shard: 1, idPrefix: 2 }])
  assert.deepEqual(entry.channels[0]?.paused, { value: false, version: 4 })
  assert.equal(json.stringify(TOPIC_ENTRY, entry), STORED)
})

test('fields of a later version survive a rewrite, at every level', () => {
  const later = STORED.replaceAll(
    /\{(?="(?:format|name|value|kind|shard|generation)")/g,
    '{"later":[1],',
  )
  assert.notEqual(later, STORED)
  assert.equal(json.stringify(TOPIC_ENTRY, structuredClone(json.parse(TOPIC_ENTRY, later))), later)
})

test('protected is stored outside the settings, and ends with a deletion by a version that does not know it', () => {
  const entry = json.parse(TOPIC_ENTRY, STORED)
  for (const scope of [entry, entry.channels[0]!])
    scope.settings['protected'] = { value: 'yes', version: 9 }
  const text = json.stringify(TOPIC_ENTRY, entry)
  const stored = JSON.parse(text)
  assert.deepEqual([Object.keys(stored.settings), stored.channels[0].settings], [['retention'], {}])
  assert.deepEqual(json.parse(TOPIC_ENTRY, text), entry)
  const deleted = json.parse(TOPIC_ENTRY, JSON.stringify({ ...stored, deleted: 10 }))
  assert.equal(deleted.settings['protected'], undefined)
})

test("a channel's filter is stored outside its settings", () => {
  const entry = json.parse(TOPIC_ENTRY, STORED)
  entry.channels[0]!.settings['filter'] = { value: 'name in a', version: 9 }
  const text = json.stringify(TOPIC_ENTRY, entry)
  assert.deepEqual(JSON.parse(text).channels[0].settings, {})
  assert.deepEqual(json.parse(TOPIC_ENTRY, text), entry)
})
