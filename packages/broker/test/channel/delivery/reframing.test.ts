import assert from 'node:assert/strict'
import { test } from 'node:test'

import { JSON_HEADERS, MESSAGE_BODY_OFFSET, NO_HEADERS } from '@tsq/protocol'
import { Random } from '@tsq/testing'

import { deliverReframed } from '../../../src/channel/delivery/reframing.ts'
import { RUN_BUFFER_BYTES } from '../../../src/channel/delivery/run-buffer.ts'
import type { Lender } from '../../../src/log/memory/chunk.ts'

function frameOf(...parts: readonly Buffer[]): Buffer {
  const frame = Buffer.concat(parts)
  frame.writeUInt32BE(frame.length - 4)
  return frame
}

test('a run of any frames is converted like each of them alone, in whole frames', () => {
  const random = new Random(1)
  const noise = Buffer.from(Array.from({ length: 2 * RUN_BUFFER_BYTES }, () => random.below(256)))
  const bytesOf = (length: number): Buffer =>
    noise.subarray(random.below(1_000)).subarray(0, length)
  for (let round = 0; round < 200; round++) {
    const hasHeaders = random.chance(0.5)
    const [mostFrames, most] = random.pick([
      [1, 10],
      [4, RUN_BUFFER_BYTES + 500],
      [600, 400],
      [2_500, 2],
    ] as const)
    const stored: Buffer[] = []
    const expected: Buffer[] = []
    for (let i = random.between(1, mostFrames); i > 0; i--) {
      const [head, body] = [bytesOf(MESSAGE_BODY_OFFSET), bytesOf(random.between(1, most))]
      const length = random.pick([2, 30, 300])
      const headers = [Buffer.of(JSON_HEADERS, length >> 8, length & 0xff), bytesOf(length)]
      stored.push(hasHeaders ? frameOf(head, ...headers, body) : frameOf(head, body))
      expected.push(hasHeaders ? frameOf(head, body) : frameOf(head, Buffer.of(NO_HEADERS), body))
    }
    const source = Buffer.concat([bytesOf(7), ...stored, bytesOf(50)])
    const original = Buffer.from(source)
    const pieces: { frames: Uint8Array; count: number; lender: Lender | undefined }[] = []
    const deliver = (frames: Uint8Array, count: number, lender: Lender | undefined): void => {
      pieces.push({ frames, count, lender })
    }
    deliverReframed({ deliver }, source, 7, source.length - 50, hasHeaders)
    for (const piece of pieces) {
      const frames = Buffer.concat(expected.splice(0, piece.count))
      assert.ok(frames.equals(piece.frames), `round ${round}`)
      piece.lender?.release()
    }
    assert.equal(expected.length, 0)
    assert.ok(source.equals(original), 'other channels read the same frames')
  }
})
