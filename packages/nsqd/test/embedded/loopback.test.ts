import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'

import { openLoopback } from '../../src/embedded/loopback.ts'

const PIECE = Buffer.alloc(64 * 1024, 7)

test('the writer may reuse its buffer immediately', async () => {
  const [near, far] = openLoopback()
  const bytes = Buffer.from('as it was')
  near.write(bytes)
  bytes.fill(0)
  const [got] = (await once(far, 'data')) as [Buffer]
  assert.equal(got.toString(), 'as it was')
})

test('a side that does not read blocks the writer', async () => {
  const [near, far] = openLoopback()
  let written = 0
  for (let i = 0; i < 100; i++) near.write(PIECE, () => (written += 1))
  await new Promise(setImmediate)
  assert.ok(written < 5, `${written} pieces are on their way`)
  let got = 0
  far.on('data', (part: Buffer) => (got += part.length))
  near.end()
  await once(far, 'end')
  assert.equal(got, 100 * PIECE.length)
})

test('each side ends its own direction, and both close after that', async () => {
  const [near, far] = openLoopback()
  const closed = Promise.all([once(near, 'close'), once(far, 'close')])
  near.end('a question')
  far.resume()
  await once(far, 'end')
  far.end('the answer')
  const [answer] = (await once(near, 'data')) as [Buffer]
  assert.equal(answer.toString(), 'the answer')
  await closed
})

test("the client's side closes when the server's ends, as a client's socket does", async () => {
  const [near, far] = openLoopback()
  const closed = Promise.all([once(near, 'close'), once(far, 'close')])
  near.resume()
  far.resume()
  far.end()
  await closed
})

test('when one side is destroyed, the other reads the remaining data and closes', async () => {
  const [near, far] = openLoopback()
  const closed = once(far, 'close')
  near.write('last words')
  near.destroy()
  const [got] = (await once(far, 'data')) as [Buffer]
  assert.equal(got.toString(), 'last words')
  await closed
})
