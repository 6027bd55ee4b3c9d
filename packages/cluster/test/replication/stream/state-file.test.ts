import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock, MemoryFiles } from '@tsq/broker'
import { Random } from '@tsq/testing'

import {
  StreamStateFile,
  type KnownStream,
  readStateFile,
} from '../../../src/replication/stream/state-file.ts'
import { StreamIndex, PurgeRange } from '../../../src/replication/stream/stream-index.ts'
import { ModelTopics } from '../compaction/topics.ts'

const FILE = '/data/topics/.home'

function written(): MemoryFiles {
  const clock = new ManualClock()
  const files = new MemoryFiles(clock)
  files.makeFolder('/data/topics')
  const streamIndex = new StreamIndex()
  const location = { record: 12, bytes: 300 }
  streamIndex.owner = location
  const channels = new Map([['billing', location]])
  streamIndex.topics.set(7, { end: 900, state: location, settings: location, channels })
  const purgeRange = new PurgeRange(12, 4_000)
  purgeRange.add(7, { from: 1, to: 900, bytes: 3_000 })
  streamIndex.purgeRanges.push(purgeRange)
  const stream: KnownStream = {
    streamName: '7_aaaaaaaa',
    key: 'key',
    patterns: '*',
    record: 12,
    streamIndex,
  }
  new StreamStateFile(
    {
      files,
      clock,
      file: FILE,
      syncTimeoutMs: 500,
      source: new ModelTopics(),
      onFailure: assert.ifError,
    },
    stream,
  ).start()
  return files
}

test('.home round-trips', () => {
  const { streamName, key, patterns, record, streamIndex } = readStateFile(written(), FILE)!
  assert.deepEqual([streamName, key, patterns, record], ['7_aaaaaaaa', 'key', '*', 12])
  assert.deepEqual(streamIndex.topics.get(7)?.end, 900)
  assert.equal(streamIndex.topics.get(7)?.settings?.record, 12)
  assert.deepEqual(
    streamIndex.purgeRanges.map(({ last, bytes }) => [last, bytes]),
    [[12, 4_000]],
  )
})

test('.home is rejected after a bit flip or a truncation', () => {
  const files = written()
  const content = files.readWhole(FILE)!
  const sound = readStateFile(files, FILE)
  const check = (wrong: Buffer, what: string): void => {
    files.put(FILE, wrong)
    const read = readStateFile(files, FILE)
    // Only the final line break is optional.
    if (read !== undefined) assert.deepEqual(read, sound, what)
  }
  const random = new Random(1)
  for (let at = 0; at < content.length; at++) {
    const flipped = Buffer.from(content)
    flipped[at]! ^= 1 << random.below(8)
    check(flipped, `byte ${at}`)
    check(content.subarray(0, at), `cut at ${at}`)
  }
})
