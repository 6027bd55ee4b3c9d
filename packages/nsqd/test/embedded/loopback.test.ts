import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'

import { openLoopback } from '../../src/embedded/loopback.ts'

const PIECE = Buffer.alloc(64 * 1024, 7)

test('the writer may reuse its buffer immediately', async () => {
  const [client, server] = openLoopback()
  const bytes = Buffer.from('as it was')
  client.write(bytes)
  bytes.fill(0)
  const [got] = (await once(server, 'data')) as [Buffer]
  assert.equal(got.toString(), 'as it was')
})

test('the reader may keep what it has received', async () => {
  const [client, server] = openLoopback()
  const kept: Buffer[] = []
  server.on('data', (part: Buffer) => kept.push(part))
  const sent = Array.from({ length: 40 }, (_, i) => Buffer.alloc(1 + i * 1_000, i))
  for (const bytes of sent) await new Promise((resolve) => client.write(bytes, resolve))
  client.end()
  await once(server, 'end')
  assert.ok(Buffer.concat(kept).equals(Buffer.concat(sent)))
})

test('a write from a listener of the peer arrives after that has returned, and in order', async () => {
  const [client, server] = openLoopback()
  const events: string[] = []
  server.on('data', (part: Buffer) => {
    events.push(`begin ${part.toString()}`)
    if (events.length === 1) for (const text of 'bc') client.write(Buffer.from(text))
    events.push('end')
  })
  await new Promise(setImmediate)
  client.write(Buffer.from('a'))
  client.end(Buffer.from('d'))
  await once(server, 'end')
  assert.deepEqual(events, ['begin a', 'end', 'begin bc', 'end', 'begin d', 'end'])
})

test('a reader that pauses gets nothing until it resumes', async () => {
  const [client, server] = openLoopback()
  let got = ''
  server.on('data', (part: Buffer) => (got += part.toString()))
  await new Promise(setImmediate)
  server.pause()
  client.write(Buffer.from('a'))
  assert.equal(got, '')
  server.resume()
  client.write(Buffer.from('b'))
  client.end()
  await once(server, 'end')
  assert.equal(got, 'ab')
})

test('a side that does not read blocks the writer', async () => {
  const [client, server] = openLoopback()
  let written = 0
  for (let i = 0; i < 100; i++) client.write(PIECE, () => (written += 1))
  await new Promise(setImmediate)
  assert.ok(written < 5, `${written} pieces were written`)
  let got = 0
  server.on('data', (part: Buffer) => (got += part.length))
  client.end()
  await once(server, 'end')
  assert.equal(got, 100 * PIECE.length)
})

test('each side ends its own direction, and both close after that', async () => {
  const [client, server] = openLoopback()
  const closed = Promise.all([once(client, 'close'), once(server, 'close')])
  client.end('a request')
  server.resume()
  await once(server, 'end')
  server.end('the response')
  const [response] = (await once(client, 'data')) as [Buffer]
  assert.equal(response.toString(), 'the response')
  await closed
})

test("the client's side closes when the server's ends, as a client's socket does", async () => {
  const [client, server] = openLoopback()
  const closed = Promise.all([once(client, 'close'), once(server, 'close')])
  client.resume()
  server.resume()
  server.end()
  await closed
})

test('when one side is destroyed, the other reads the remaining data and closes', async () => {
  const [client, server] = openLoopback()
  const closed = once(server, 'close')
  client.write('last bytes')
  client.destroy()
  const [got] = (await once(server, 'data')) as [Buffer]
  assert.equal(got.toString(), 'last bytes')
  await closed
})
