import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { publishPipelined } from '../../src/pub/pipeline.ts'

const numbered = (count: number): Buffer[] =>
  Array.from({ length: count }, (_, i) => Buffer.from(String(i + 1)))

async function progressWith(count: number, ...failing: number[]) {
  const failure = await publishPipelined(numbered(count), async (body) => {
    if (failing.includes(Number(body.toString()))) throw new Error(body.toString())
  })
  return [failure?.cause.message, failure?.progress]
}

test('messages are sent in order, a window at a time', async () => {
  const bodies = [...numbered(300), Buffer.alloc(2 << 20), ...numbered(2)]
  const sent: Buffer[] = []
  const windows: number[] = []
  let pending = 0
  const failure = await publishPipelined(bodies, async (body) => {
    sent.push(body)
    pending += 1
    await nextTurn()
    if (pending > 0) windows.push(pending)
    pending = 0
  })
  assert.equal(failure, undefined)
  assert.ok(sent.every((body, i) => body === bodies[i]))
  assert.deepEqual(windows, [256, 44, 1, 2])
})

test('a failure says exactly which messages were published', async () => {
  assert.deepEqual(await progressWith(2, 1, 2), ['1', undefined])
  assert.deepEqual(await progressWith(3, 1), [
    '1',
    'of 3 messages, only these were published: 2, 3',
  ])
  assert.deepEqual(await progressWith(300, 254, 256), [
    '254',
    'the first 253 of 300 messages were published, and also message 255',
  ])
  assert.deepEqual(await progressWith(257, 257), [
    '257',
    'the first 256 of 257 messages were published',
  ])
})
