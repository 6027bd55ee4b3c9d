import assert from 'node:assert/strict'
import dns, { type LookupAddress } from 'node:dns'
import { Socket } from 'node:net'
import { test, type TestContext } from 'node:test'
import { parseAddress } from '../../src/connection/address.ts'
import { dial } from '../../src/transport/dial.ts'

/** Fakes time, DNS and TCP. An address connects after its delay; a negative delay stands for a refusal. */
function fakeNetwork(t: TestContext, resolveMs: number, delaysMs: Record<string, number>) {
  t.mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
  t.mock.method(performance, 'now', () => 0)
  t.mock.method(Date, 'now', () => 0)
  const records = Object.keys(delaysMs).map((address) => ({
    address,
    family: address.includes(':') ? 6 : 4,
  }))
  t.mock.method(
    dns,
    'lookup',
    (_host: string, _options: object, done: (error: null, found: LookupAddress[]) => void) =>
      setTimeout(() => done(null, records), resolveMs),
  )
  const sockets = new Map<string, Socket>()
  t.mock.method(
    Socket.prototype,
    'connect',
    function (this: Socket, { host }: { host: string }, onConnect: () => void) {
      sockets.set(host, this)
      const delayMs = delaysMs[host]!
      setTimeout(() => {
        if (this.destroyed) return
        if (delayMs < 0) this.emit('error', new Error(`refused by ${host}`))
        else onConnect()
      }, Math.abs(delayMs))
    },
  )
  /** Returns the address that connected or the error's text, and the time it took. */
  const run = async (signal?: AbortSignal): Promise<[string, number]> => {
    const outcomes: string[] = []
    void dial(parseAddress('nsqd.test:1'), { connectTimeoutMs: 1_000, localAddress: '', signal })
      .then(
        (socket) => [...sockets].find(([, one]) => one === socket)![0],
        (error: Error) => error.message,
      )
      .then((outcome) => outcomes.push(outcome))
    for (let elapsedMs = 0; ; elapsedMs += 50) {
      await new Promise((resolve) => void setImmediate(resolve))
      if (outcomes[0] !== undefined) return [outcomes[0], elapsedMs]
      t.mock.timers.tick(50)
    }
  }
  const open = (): string[] => [...sockets].flatMap(([ip, one]) => (one.destroyed ? [] : [ip]))
  return { run, open }
}

void test('resolving the name does not count towards the connect timeout', async (t) => {
  const { run } = fakeNetwork(t, 5_000, { '127.0.0.1': 900 })
  assert.deepEqual(await run(), ['127.0.0.1', 5_900])
})

void test('resolving has its own limit', async (t) => {
  const { run } = fakeNetwork(t, 60_000, { '127.0.0.1': 50 })
  assert.deepEqual(await run(), ['cannot resolve nsqd.test within 20000 ms', 20_000])
})

void test('an address that needs more than 250 ms still connects', async (t) => {
  const { run, open } = fakeNetwork(t, 50, { '127.0.0.1': 600, '::1': -50, '127.0.0.2': 9_000 })
  assert.deepEqual(await run(), ['127.0.0.1', 650])
  assert.deepEqual(open(), ['127.0.0.1'])
})

void test('a silent address delays the other family by 250 ms', async (t) => {
  const { run, open } = fakeNetwork(t, 50, { '127.0.0.1': 9_000, '127.0.0.2': 9_000, '::1': 50 })
  assert.deepEqual(await run(), ['::1', 350])
  assert.deepEqual(open(), ['::1'])
})

void test('when all addresses fail, the first error is reported', async (t) => {
  const { run, open } = fakeNetwork(t, 50, { '::1': -50, '127.0.0.1': 9_000 })
  assert.deepEqual(await run(), ['cannot connect to nsqd.test:1: refused by ::1', 1_100])
  assert.deepEqual(open(), [])
})

void test('an abort closes every attempt', async (t) => {
  const { run, open } = fakeNetwork(t, 50, { '::1': 9_000, '127.0.0.1': 9_000 })
  const aborter = new AbortController()
  setTimeout(() => aborter.abort(new Error('enough')), 500)
  assert.deepEqual(await run(aborter.signal), ['enough', 500])
  assert.deepEqual(open(), [])
})
