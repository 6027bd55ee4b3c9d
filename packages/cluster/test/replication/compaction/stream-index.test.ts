import assert from 'node:assert/strict'
import { test } from 'node:test'

import { StreamIndex } from '../../../src/replication/stream/stream-index.ts'
import { ENTRY } from '../../../src/replication/record/record.ts'
import { batchOf, recordBytes } from '../reading/entry-builders.ts'

test('after a stream is read, each message is indexed only at its latest location', () => {
  const streamIndex = new StreamIndex(1)
  const batches = [batchOf(1, ['a', 'b', 'c', 'd', 'e']), batchOf(6, ['f']), batchOf(2, ['b', 'c'])]
  for (const [at, body] of batches.entries()) {
    streamIndex.add(at + 1, recordBytes([{ kind: ENTRY.batch, topic: 7, body }]))
  }
  streamIndex.dropOriginals()
  const ranges = streamIndex.purgeRanges.map(({ messages }) =>
    [...messages.get(7)!.values()].map(({ from, to }) => [from, to]),
  )
  assert.deepEqual(ranges, [
    [
      [1, 2],
      [4, 6],
    ],
    [[6, 7]],
    [[2, 4]],
  ])
})
