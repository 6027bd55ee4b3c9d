import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { encodeFrame, FrameReader, MAX_BODY_BYTES } from '../../../src/partitions/direct/frames.ts'

test('frames are read whole wherever the stream is split', () => {
  const random = new Random(SEED)
  for (let run = 0; run < 300; run++) {
    const sent = Array.from({ length: 6 }, (_, i): [number, Buffer] => [
      random.pick([0, i, 2 ** 32 - 1]),
      Buffer.alloc(random.pick([0, 1, 8, 300]), i),
    ])
    const bytes = Buffer.concat(sent.map(([id, body]) => encodeFrame(id, body)))
    const received: [number, Buffer][] = []
    const reader = new FrameReader((id, body) => received.push([id, body]))
    for (let at = 0; at < bytes.length;) {
      assert.ok(reader.read(bytes.subarray(at, (at += random.pick([1, 3, 8, 9, 500])))))
    }
    assert.deepEqual(received, sent)
  }
})

test('a frame that is too large is refused at its header, and nothing follows it', () => {
  const sizes: number[] = []
  const reader = new FrameReader((_, body) => sizes.push(body.length))
  assert.ok(reader.read(encodeFrame(1, Buffer.alloc(MAX_BODY_BYTES))))
  assert.ok(!reader.read(encodeFrame(2, Buffer.alloc(MAX_BODY_BYTES + 1)).subarray(0, 8)))
  assert.ok(!reader.read(encodeFrame(3, Buffer.alloc(1))))
  assert.deepEqual(sizes, [MAX_BODY_BYTES])
})
