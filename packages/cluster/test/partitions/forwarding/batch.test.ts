import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'
import * as fc from '@tsq/testing/fast-check'

import {
  BatchReader,
  BatchWriter,
  encodeTarget,
  KIND,
} from '../../../src/partitions/forwarding/batch.ts'
import { BatchBuffers } from '../../../src/partitions/forwarding/batch-buffers.ts'

const TARGETS = ['a', 'b'].map((topic) =>
  encodeTarget({ topic: topic as TopicName, generation: 5 }),
)
const message = fc.record({
  topic: fc.constantFrom('a', 'b'),
  kind: fc.constantFrom(KIND.plain, KIND.withHeaders),
  sender: fc.nat(2 ** 32 - 1),
  delayMs: fc.nat(),
  body: fc.uint8Array({ maxLength: 3_000, size: 'max' }).map((bytes) => Buffer.from(bytes)),
})

function readAll(batch: Buffer) {
  const found = []
  let topic = ''
  for (const reader = new BatchReader(batch); reader.next();) {
    const { kind, sender, delayMs, start, end } = reader
    if (kind === KIND.target) topic = reader.target().topic
    else found.push({ topic, kind, sender, delayMs, body: batch.subarray(start, end) })
  }
  return found
}

test('a batch round-trips, and a truncated one yields no partial message', async () => {
  await fc.assert(
    fc.property(fc.array(message), fc.nat(), (messages, cut) => {
      const writer = new BatchWriter(new BatchBuffers())
      for (const { topic, kind, sender, delayMs, body } of messages) {
        writer.add(TARGETS[topic === 'a' ? 0 : 1]!, kind, sender, delayMs, body, 0, body.length)
      }
      const expected = messages.map((one) => ({ ...one }))
      assert.deepEqual(readAll(writer.bytes), expected)
      let found
      try {
        found = readAll(writer.bytes.subarray(0, cut % (writer.length + 1)))
      } catch (error) {
        assert.ok(error instanceof RangeError)
        return
      }
      assert.deepEqual(found, expected.slice(0, found.length))
    }),
  )
})
