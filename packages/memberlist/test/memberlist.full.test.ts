import assert from 'node:assert/strict'
import { once } from 'node:events'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import type { Memberlist, MemberlistErrorCode } from '../src/index.ts'
import { start, startCluster } from './support/start.ts'

function hasCode(code: MemberlistErrorCode): (error: unknown) => boolean {
  return (error) => (error as { code?: string }).code === code
}

function receivedBy(list: Memberlist): string[] {
  const received: string[] = []
  list.on('message', (bytes, from, kind) => {
    received.push(`${kind} ${from?.name}: ${bytes.toString()}`)
  })
  return received
}

const KEY = Buffer.alloc(32, 'k')

for (const [what, options] of Object.entries({
  plain: { compression: false },
  compressed: {},
  'encrypted and labelled': { keys: [KEY], label: 'tests' },
})) {
  void test(`members join, exchange messages and leave: ${what}`, async (t) => {
    const [a, b, c] = await startCluster(t, 3, options)
    const received = [a!, b!, c!].map(receivedBy)
    a!.broadcast(Buffer.from('to all'))
    b!.sendBestEffort(c!.self, Buffer.from('a packet'))
    await b!.sendReliable(a!.self.name, Buffer.alloc(100_000, 'x'))
    await until('all has arrived', () => received.flat().length === 4)
    assert.deepEqual(received[0], [`stream undefined: ${'x'.repeat(100_000)}`])
    assert.deepEqual(received[1], [`broadcast ${a!.self.name}: to all`])
    assert.deepEqual(received[2]!.toSorted(), [
      `broadcast ${a!.self.name}: to all`,
      `packet ${b!.self.name}: a packet`,
    ])
    const left = once(a!, 'leave')
    await c!.leave()
    assert.deepEqual(await left, [{ ...c!.self, state: 'left' }, 'left'])
    assert.equal(a!.members().length, 2)
    assert.equal(a!.members({ gone: true }).length, 3)
    assert.ok((await a!.ping(b!.self)) < 200)
    assert.equal(a!.stats().rejected, 0)
  })
}

void test('metadata updates reach other members', async (t) => {
  let role = 'first'
  const a = await start(t, { meta: () => Buffer.from(role) })
  const b = await start(t)
  await b.join([a.address])
  assert.equal(b.member(a.self.name)!.meta.toString(), 'first')
  role = 'second'
  const updated = once(b, 'update') as Promise<[{ meta: Buffer }]>
  await a.updateMeta()
  const [{ meta }] = await updated
  assert.equal(meta.toString(), 'second')
  role = 'x'.repeat(512)
  await a.updateMeta()
  role = 'x'.repeat(513)
  await assert.rejects(a.updateMeta(), hasCode('ERR_TOO_BIG'))
})

void test('updateMeta does not bring back a member that left', async (t) => {
  const a = await start(t)
  const b = await start(t)
  await b.join([a.address])
  const left = once(b, 'leave')
  await a.leave()
  await left
  await a.updateMeta()
  await a.ping(b.self)
  assert.equal(b.member(a.self.name)!.state, 'left')
})

void test('shared state is exchanged in a join', async (t) => {
  const a = await start(t)
  const b = await start(t)
  const merged: string[] = []
  a.shareState({
    local: () => Buffer.from('from a'),
    merge: (bytes, join) => merged.push(`${join} ${Buffer.from(bytes).toString()}`),
  })
  b.shareState({
    local: () => Buffer.from('from b'),
    merge: (bytes, join) => merged.push(`${join} ${Buffer.from(bytes).toString()}`),
  })
  await b.join([a.address])
  await until('both have merged', () => merged.length === 2)
  assert.deepEqual(merged.toSorted(), ['true from a', 'true from b'])
})

async function cannotJoin(one: Memberlist, other: Memberlist, why: RegExp): Promise<void> {
  await assert.rejects(one.join([other.address]), (error: Error) => {
    assert.match(error.message, why)
    return hasCode('ERR_JOIN')(error)
  })
}

void test('clusters with different labels or keys cannot join, and the error gives the reason', async (t) => {
  const plain = await start(t)
  const encrypted = await start(t, { keys: [KEY] })
  const labelled = await start(t, { label: 'other' })
  await cannotJoin(plain, encrypted, /remote state is encrypted and encryption is not configured/)
  await cannotJoin(encrypted, plain, /encryption is configured but remote state is not encrypted/)
  await cannotJoin(labelled, plain, /closed without a response; check that label and keys match/)
  assert.equal(plain.members().length, 1)
})

void test('keys can be rotated in a running cluster', async (t) => {
  const lists = await startCluster(t, 3, { keys: [KEY] })
  const next = Buffer.alloc(16, 'n')
  for (const { keyring } of lists) keyring.add(next)
  for (const { keyring } of lists) keyring.use(next)
  // The pings flush packets that are still in flight with the old key.
  for (const list of lists) {
    for (const { self } of lists) if (self.name !== list.self.name) await list.ping(self)
  }
  for (const { keyring } of lists) keyring.remove(KEY)
  const received = receivedBy(lists[2]!)
  lists[0]!.broadcast(Buffer.from('with the new key'))
  await until('it has arrived', () => received.length === 1)
  assert.equal(lists[0]!.stats().rejected, 0)
  assert.throws(() => lists[0]!.keyring.remove(next), hasCode('ERR_KEY'))
  assert.throws(() => lists[0]!.keyring.use(KEY), hasCode('ERR_KEY'))
  assert.throws(() => lists[0]!.keyring.add(Buffer.alloc(5)), hasCode('ERR_KEY'))
})

void test('a member that stops answering is reported dead', async (t) => {
  const timing = { probeIntervalMs: 100, probeTimeoutMs: 50, gossipIntervalMs: 20 }
  const [a, b, c] = await startCluster(t, 3, timing)
  const deaths = Promise.all([once(a!, 'leave'), once(b!, 'leave')])
  await c!.close()
  for (const [member, reason] of await deaths) {
    assert.equal((member as { name: string }).name, c!.self.name)
    assert.equal(reason, 'dead')
  }
})

void test('exceptions of listeners and callbacks cause only a warning', async (t) => {
  const a = await start(t, {
    ackPayload: () => {
      throw new Error('no payload')
    },
  })
  const b = await start(t)
  const warnings: string[] = []
  b.on('warn', (text, code) => warnings.push(`${code} ${text}`))
  b.on('join', () => {
    throw new Error('a bad listener')
  })
  await b.join([a.address])
  await until('it was warned', () => warnings.length === 1)
  assert.match(warnings[0]!, /^CALLBACK a listener of "join" threw: Error: a bad listener/)
  assert.ok((await b.ping(a.self)) >= 0)
})

void test('errors have a code and say what to do', async (t) => {
  const a = await start(t)
  await assert.rejects(a.join(['127.0.0.1:1']), hasCode('ERR_JOIN'))
  await assert.rejects(a.join(['127.0.0.1:1:1']), hasCode('ERR_ARGUMENT'))
  await assert.rejects(a.join('127.0.0.1:1' as never), /join takes a list/)
  assert.deepEqual(await a.join([a.address]), { contacted: 0, failed: [] })
  assert.throws(() => a.sendBestEffort('nobody', Buffer.of(1)), hasCode('ERR_UNKNOWN_MEMBER'))
  const max = a.maxBroadcastBytes
  a.broadcast(Buffer.alloc(max))
  assert.throws(() => a.broadcast(Buffer.alloc(max + 1)), hasCode('ERR_TOO_BIG'))
  await assert.rejects(
    start(t, { bind: { address: '127.0.0.1', port: a.self.port } }),
    hasCode('ERR_BIND'),
  )
  await a.close()
  await a.close()
  await assert.rejects(a.join([]), hasCode('ERR_CLOSED'))
  assert.throws(() => a.broadcast(Buffer.of(1)), hasCode('ERR_CLOSED'))
})

void test('a public address without keys emits a process warning if there is no warn listener', async (t) => {
  const ipv4 = { family: 'IPv4', internal: false }
  const interfaces = {
    public: [{ ...ipv4, address: '203.0.113.5' }],
    private: [{ ...ipv4, address: '10.0.0.5' }],
  }
  t.mock.method(os, 'networkInterfaces', () => interfaces)
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  const warned = once(process, 'warning') as Promise<[Error & { code: string }]>
  const list = await start(t, { bind: { address: '0.0.0.0', port: 0 } })
  assert.equal(list.self.address, '10.0.0.5')
  const [{ name, code, message }] = await warned
  assert.deepEqual([name, code], ['MemberlistWarning', 'NO_ENCRYPTION'])
  assert.match(message, /^203\.0\.113\.5 is public and no encryption keys are set: /)
})

void test('all invalid options are reported in one error', async (t) => {
  const wrong = {
    name: '',
    probeIntervalMs: 100,
    probeTimeoutMs: 100,
    bind: { address: 'localhost', port: 70_000 },
    allow: ['10.0.0.0'],
  }
  await assert.rejects(start(t, wrong), (error: Error) => {
    for (const part of ['name', 'probeTimeoutMs', 'bind.address', 'bind.port', 'allow']) {
      assert.ok(error.message.includes(`invalid ${part}: `), `${part} in ${error.message}`)
    }
    return hasCode('ERR_OPTION')(error)
  })
  await assert.rejects(start(t, { pings: 3 } as object), /unknown option pings/)
  await assert.rejects(start(t, { meta: () => Buffer.alloc(513) }), hasCode('ERR_TOO_BIG'))
  await assert.rejects(start(t, { keys: [Buffer.alloc(3)] }), hasCode('ERR_KEY'))
})

void test('a member that has left cannot join', async (t) => {
  const [first, second] = await startCluster(t, 2)
  await second!.leave()
  await assert.rejects(second!.join([first!.address]), hasCode('ERR_CLOSED'))
})

void test('a known name on a new address joins only once the others accept it', async (t) => {
  const first = await start(t)
  const original = await start(t, { name: 'twin' })
  await original.join([first.address])
  const moved = await start(t, { name: 'twin' })
  await assert.rejects(moved.join([first.address]), {
    code: 'ERR_JOIN',
    message: new RegExp(`"twin" belongs to the alive member at ${original.address};`),
  })
  await moved.close()
  await original.leave()
  await until('the name is released', () => first.member('twin')?.state === 'left')
  const next = await start(t, { name: 'twin' })
  assert.equal((await next.join([first.address])).contacted, 1)
  assert.equal(first.member('twin')?.port, next.self.port)
})

void test('isRestartOf decides whether the new node at the address of a seed is rejoined', async (t) => {
  const seed = await start(t, { meta: () => Buffer.from('production') })
  const bind = { address: '127.0.0.1', port: seed.self.port }
  const list = await start(t, {
    rejoin: { everyMs: 20 },
    isRestartOf: (known, found) => Buffer.from(known.meta).equals(found.meta),
  })
  const warnings: string[] = []
  list.on('warn', (text) => warnings.push(text))
  await list.join([seed.address])
  await until('the seed has merged', () => seed.members().length === 2)
  await seed[Symbol.asyncDispose]()
  await until('the seed has left', () => list.members().length === 1)

  const stranger = await start(t, { bind, meta: () => Buffer.from('staging') })
  await until('it is refused', () => warnings.some((text) => text.startsWith('not rejoining')))
  assert.deepEqual([list.members().length, stranger.members().length], [1, 1])
  await stranger.close()

  const restarted = await start(t, { bind, meta: () => Buffer.from('production') })
  await until('it is rejoined', () => list.member(restarted.self.name) !== undefined)
})
