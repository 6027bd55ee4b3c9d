// The rules of a holder of leases that the simulation rarely or never reaches, such as a cluster's.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'

import { parseAddress } from '../../src/connection/address.ts'
import { Holder } from '../../src/consumer/leases/holder.ts'
import type { Lease } from '../../src/consumer/leases/lease.ts'
import type { LeaseConnection } from '../../src/consumer/leases/link.ts'
import { Message, type MessageSource } from '../../src/consumer/message.ts'

const PERIOD_MS = 60_000
const TERMS = { periodMs: PERIOD_MS, graceMs: 10_000, maxRunMs: Infinity }
const ADDRESSES = { a: parseAddress('a:1'), b: parseAddress('b:1'), c: parseAddress('c:1') }

function setUp(t: TestContext, isShared = true) {
  let nowMs = 0
  t.mock.timers.enable({ apis: ['setInterval'] })
  t.mock.method(performance, 'now', () => nowMs)
  const seen = { reserved: 0, errors: [] as string[], isInLoopBody: false }
  const holder = new Holder({
    onReserved: (count) => (seen.reserved = count),
    onChange: () => {},
    onBlocked: ({ message }) => seen.errors.push(message),
    isInLoopBody: () => seen.isInLoopBody,
    onError: ({ message }) => seen.errors.push(message),
  })
  const connect = (name: keyof typeof ADDRESSES) => {
    const sent: string[] = []
    const connection: LeaseConnection<Lease> = {
      address: name,
      clock: undefined,
      inFlight: 0,
      isClosing: false,
      maxRdyCount: 1,
      roundTripMs: 1,
      sendReady: () => {},
      sendResponse: ({ key }) => sent.push(`FIN ${key[0]}`),
      sendRenewal: (keys) => sent.push(`RENEW ${keys.map((key) => key[0]).join('')}`.trim()),
      sendProgress: (key, json) => sent.push(`PROGRESS ${key[0]} ${json}`),
      flush: () => {},
      endWhenDrained: () => {},
      destroy: () => holder.disconnect(link),
    }
    const identity = holder.nextConnection(ADDRESSES[name])
    const link = holder.connect(connection, { ...TERMS, ...identity, isShared })
    return {
      connection,
      link,
      /** Replies to the outstanding renewal. Returns what was sent up to it. */
      reply: (why?: 'lost' | 'elsewhere', ...refused: Lease[]): string[] => {
        const commands = sent.splice(0)
        for (const { key } of refused) holder.onRefused(link, key, why!)
        holder.onRenewed(link, 3_600_000)
        return commands
      },
      deliver: (id: string): Lease => {
        const lease = holder.add(link, Buffer.alloc(12, '0'))
        const source = {
          address: name,
          drop: () => holder.respond(lease, undefined),
        } as unknown as MessageSource
        lease.message = new Message(source, Buffer.alloc(26, id), 0, 26, nowMs, lease)
        holder.checkDelivery(lease)
        return lease
      },
    }
  }
  const open = (name: keyof typeof ADDRESSES) => {
    const node = connect(name)
    node.reply()
    return node
  }
  const advance = async (ms: number): Promise<void> => {
    await Promise.resolve()
    for (let left = ms; left > 0; left -= 250) {
      nowMs += 250
      t.mock.timers.tick(250)
    }
  }
  const block = (ms: number): void => {
    nowMs += ms
    t.mock.timers.tick(250)
  }
  return { holder, seen, connect, open, advance, block }
}

void test('short jobs share one confirmation', async (t) => {
  const { holder, open, advance } = setUp(t)
  const a = open('a')
  for (const id of 'xy') holder.respond(a.deliver(id), undefined)
  await advance(250)
  assert.equal(holder.isEmpty, false)
  assert.deepEqual(a.reply(), ['FIN x', 'FIN y', 'RENEW'])
  await advance(PERIOD_MS)
  assert.deepEqual([holder.isEmpty, a.reply()], [true, []])
})

void test('a response that finds no leader is repeated, and its lease is renewed', async (t) => {
  const { holder, open, advance } = setUp(t)
  const a = open('a')
  const x = a.deliver('x')
  holder.respond(x, undefined)
  await advance(250)
  a.reply('elsewhere', x)
  await advance(500)
  assert.deepEqual(a.reply('elsewhere', x), ['FIN x', 'RENEW x'])
  await advance(500)
  assert.deepEqual(a.reply('lost', x), ['FIN x', 'RENEW x'])
  assert.equal(holder.isEmpty, true)
})

void test("a refusal of a later response is not taken for the renewal's", async (t) => {
  const { holder, open, advance } = setUp(t)
  const a = open('a')
  const x = a.deliver('x')
  await advance(2_000)
  holder.respond(x, undefined)
  assert.deepEqual(a.reply('elsewhere', x), ['RENEW x', 'FIN x'])
  await advance(500)
  assert.deepEqual(a.reply(), ['FIN x', 'RENEW x'])
})

void test('an orphan moves to the first node that renews it, and uses up RDY until then', async (t) => {
  const { seen, open, advance } = setUp(t)
  const [a, b, c] = [open('a'), open('b'), open('c')]
  a.deliver('x')
  a.connection.destroy()
  await advance(0)
  assert.equal(seen.reserved, 1)
  assert.deepEqual([b.reply(), c.reply(), c.reply()], [['RENEW x'], ['RENEW x'], ['RENEW']])
  assert.deepEqual([seen.reserved, b.connection.inFlight, c.connection.inFlight], [0, 1, 0])
  await advance(2_000)
  assert.deepEqual([b.reply(), c.reply()], [['RENEW x'], []])
})

void test('a response goes through another node once its own has been silent for the grace', async (t) => {
  const { holder, open, advance } = setUp(t)
  const [a, b] = [open('a'), open('b')]
  holder.respond(a.deliver('x'), undefined)
  await advance(10_000)
  assert.equal(a.link.isOpen, true)
  await advance(250)
  await advance(0)
  assert.deepEqual([a.link.isOpen, b.reply()], [false, ['FIN x', 'RENEW x']])
})

for (const [what, isShared] of [
  ['a node that still delivers', true],
  ['a single nsqd', false],
] as const) {
  void test(`${what} has half a period to answer a renewal`, async (t) => {
    const { holder, open, advance } = setUp(t, isShared)
    const a = open('a')
    holder.respond(a.deliver('x'), undefined)
    for (const id of 'abcdef') {
      await advance(5_000)
      if (isShared) a.deliver(id)
    }
    assert.equal(a.link.isOpen, true)
    await advance(250)
    assert.equal(a.link.isOpen, false)
  })
}

void test('a reply from before a blocked event loop does not hide that cause', async (t) => {
  const { seen, open, advance, block } = setUp(t)
  const a = open('a')
  const x = a.deliver('x')
  x.wasStarted = true
  await advance(2_000)
  block(PERIOD_MS + 1_000)
  assert.deepEqual(a.reply(), ['RENEW x'])
  await advance(250)
  a.reply('lost', x)
  await advance(0)
  assert.match(seen.errors.join('\n'), /^[^\n]*the event loop was blocked[^\n]*$/)
})

void test('a reclaim lists every lease that an earlier connection may have taken over', async (t) => {
  const { connect, open, advance } = setUp(t)
  const [a, b, c] = [open('a'), open('b'), open('c')]
  a.deliver('x')
  a.connection.destroy()
  await advance(0)
  b.reply()
  c.connection.destroy()
  assert.deepEqual(connect('c').reply(), ['RENEW x'])
})

void test('an independent nsqd never sees the leases of another', async (t) => {
  const { holder, connect, open, advance } = setUp(t, false)
  const [a, b] = [open('a'), open('b')]
  a.deliver('x')
  holder.respond(a.deliver('y'), undefined)
  a.connection.destroy()
  await advance(2_000)
  assert.doesNotMatch(b.reply().join(), /[xy]/)
  assert.deepEqual(connect('a').reply(), ['FIN y', 'RENEW xy'])
})

void test('what no node accepts is given up after ten periods', async (t) => {
  const { holder, seen, open, advance } = setUp(t)
  const a = open('a')
  const x = a.deliver('x')
  holder.respond(a.deliver('y'), undefined)
  a.connection.destroy()
  assert.equal(holder.needOf(ADDRESSES.a), 'urgent')
  await advance(9 * PERIOD_MS)
  assert.deepEqual([x.state, holder.needOf(ADDRESSES.a)], ['overdue', 'patient'])
  await advance(2 * PERIOD_MS)
  assert.deepEqual([x.state, holder.needOf(ADDRESSES.a), seen.reserved], ['lost', 'none', 0])
  assert.match(seen.errors.join(), /^no nsqd has confirmed the responses to 1 messages[^,]*,[^,]*$/)
})

void test('with 50,000 unconfirmed responses it takes no more messages', (t) => {
  const { holder, seen, connect } = setUp(t)
  const a = connect('a')
  for (let i = 1; i < 50_000; i++) holder.respond(a.deliver('x'), undefined)
  assert.equal(seen.reserved, 0)
  holder.respond(a.deliver('x'), undefined)
  assert.equal(seen.reserved, Infinity)
  a.reply()
  a.reply()
  assert.equal(seen.reserved, 0)
})

void test('a message that is read after a long pause waits until its lease is renewed', async (t) => {
  const { holder, open, advance } = setUp(t)
  const a = open('a')
  holder.onPause(a.link, PERIOD_MS / 2 - 1)
  assert.equal(a.deliver('x').state, 'held')
  holder.onPause(a.link, PERIOD_MS / 2)
  const y = a.deliver('y')
  assert.equal(y.state, 'overdue')
  await advance(0)
  assert.deepEqual([a.reply(), y.state, a.deliver('z').state], [['RENEW xy'], 'held', 'held'])
})

void test("an aborted message stays unsettled while a loop's body works on it", async (t) => {
  const { seen, open, advance } = setUp(t)
  const a = open('a')
  const { message } = a.deliver('x')
  message.disableAutoResponse()
  const { signal } = message
  seen.isInLoopBody = true
  a.connection.destroy()
  await advance(2 * PERIOD_MS)
  assert.deepEqual([signal.aborted, message.hasResponded], [true, false])
  seen.isInLoopBody = false
  await advance(250)
  assert.equal(message.hasResponded, true)
})

void test('a message that is given back after its abort stays stale for its handler', async (t) => {
  const { open, advance } = setUp(t)
  const a = open('a')
  const x = a.deliver('x')
  x.message.disableAutoResponse()
  const { signal } = x.message
  a.connection.destroy()
  await advance(2 * PERIOD_MS)
  assert.deepEqual([signal.aborted, x.message.hasResponded], [true, true])
  assert.equal(x.loss, signal.reason)
})

void test('a message has not timed out while its lease outlasts a disconnection', async (t) => {
  const { open, advance } = setUp(t)
  const a = open('a')
  const { message } = a.deliver('x')
  await advance(500)
  a.connection.destroy()
  await advance(TERMS.graceMs - 250)
  assert.equal(message.timeUntilTimeoutMs(), 250)
})

void test('a lease that nsqd may have ended at max_run_time is renewed at every tick', async (t) => {
  const { holder, open, advance } = setUp(t)
  const a = open('a')
  holder.onPause(a.link, 10_000)
  a.deliver('x')
  await advance(250)
  assert.deepEqual(a.reply(), [])
  await advance(250)
  assert.deepEqual(a.reply(), ['RENEW x'])
  a.link.maxRunMs = 10_750
  await advance(250)
  assert.deepEqual(a.reply(), ['RENEW x'])
})

void test('a closing consumer repeats a response that a silent connection has swallowed', async (t) => {
  const { holder, seen, connect, open, advance } = setUp(t, false)
  const a = open('a')
  const x = a.deliver('x')
  holder.drain()
  holder.respond(x, undefined)
  await advance(PERIOD_MS / 2 + 2_000)
  assert.deepEqual([a.link.isOpen, seen.errors], [false, []])
  assert.deepEqual(connect('a').reply(), ['FIN x', 'RENEW x'])
})

void test('it does so too for a lease that has moved to that connection', async (t) => {
  const { holder, seen, connect, open, advance } = setUp(t, false)
  const first = open('a')
  const x = first.deliver('x')
  first.connection.destroy()
  const second = open('a')
  holder.drain()
  holder.respond(x, undefined)
  await advance(PERIOD_MS / 2 + 2_000)
  assert.deepEqual([second.link.isOpen, seen.errors], [false, []])
  assert.deepEqual(connect('a').reply(), ['FIN x', 'RENEW x'])
})

for (const [leftMs, cause] of [
  [10_000, /ran longer than max_run_time/],
  [10_250, /its lease had ended/],
] as const) {
  void test(`a lease that was read after a pause of 10 s is refused ${leftMs} ms before its limit`, async (t) => {
    const { holder, seen, open, advance } = setUp(t)
    const a = open('a')
    holder.onPause(a.link, 10_000)
    const x = a.deliver('x')
    x.wasStarted = true
    a.link.maxRunMs = 2_000 + leftMs
    await advance(2_000)
    assert.deepEqual([x.state, a.reply('lost', x)], ['held', ['RENEW x']])
    await advance(0)
    assert.match(x.loss!.message, cause)
    assert.equal(seen.errors.length, x.hasReachedLimit ? 0 : 1)
  })
}
