import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { DirectReads } from '../../../src/replication/nats/direct-reads.ts'

const BATCH = { seq: 1, batch: 100 }

/** A connection whose responses and pongs the test sends. */
function fakeConnection(t: TestContext) {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const inboxes = new Map<string, (error: null, message: object) => void>()
  const requests: string[] = []
  const link = { flush: () => Promise.resolve(), close: () => {} }
  const connection = {
    subscribe(inbox: string, { callback }: { callback: (error: null, message: object) => void }) {
      inboxes.set(inbox, callback)
      return { unsubscribe: () => inboxes.delete(inbox) }
    },
    publish: (_: string, __: string, { reply }: { reply: string }) => requests.push(reply),
    flush: () => link.flush(),
    closed: () => new Promise<void>((resolve) => (link.close = resolve)),
  }
  return {
    reads: new DirectReads(connection as never),
    inboxes,
    requests,
    link,
    respond(request: number, code: number) {
      const message = { headers: { code, get: () => '1' }, data: new Uint8Array(1) }
      inboxes.get(requests[request]!)!(null, message)
    },
    async pass(ms: number) {
      for (let passed = 0; passed < ms; passed += 50) {
        await turn()
        t.mock.timers.tick(50)
      }
      for (let i = 0; i < 3; i++) await turn()
    },
  }
}

test('a read that reaches a failed replica is cancelled and sent again, and one that stalls is cut short', async (t) => {
  const nats = fakeConnection(t)
  const read = nats.reads.read('subject', BATCH)
  await nats.pass(300)
  assert.deepEqual([...nats.inboxes.keys()], [nats.requests[1]])
  nats.respond(1, 0)
  await nats.pass(2_500)
  assert.equal((await read).length, 1)
  assert.equal(nats.inboxes.size, 0)
})

test('a read is not sent again while its response may be queued for the connection', async (t) => {
  const nats = fakeConnection(t)
  nats.link.flush = () => new Promise(() => {})
  const read = nats.reads.read('subject', BATCH)
  await nats.pass(5_000)
  nats.respond(0, 204)
  await read
  assert.equal(nats.requests.length, 1)
})

test('a read is not sent again while it may be queued behind another, as on a leaf node link', async (t) => {
  const nats = fakeConnection(t)
  const reads = [nats.reads.read('first', BATCH), nats.reads.read('second', BATCH)]
  for (let i = 0; i < 20; i++) {
    await nats.pass(100)
    nats.respond(0, 0)
  }
  for (const request of [0, 1]) nats.respond(request, 204)
  await Promise.all(reads)
  assert.equal(nats.requests.length, 2)
})

test('a read fails at once without responders, and when the connection closes', async (t) => {
  const nats = fakeConnection(t)
  const first = assert.rejects(nats.reads.read('first', BATCH), /no replica responds/)
  const second = assert.rejects(nats.reads.read('second', BATCH), /has closed/)
  await turn()
  nats.respond(0, 503)
  await first
  nats.link.close()
  await second
})
