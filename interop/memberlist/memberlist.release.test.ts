// Our member and HashiCorp's in one cluster.

import assert from 'node:assert/strict'
import { suite, test, type TestContext } from 'node:test'

import { lan, local, Memberlist, type MemberlistOptions } from '@tsq/memberlist'
import { until } from '@tsq/testing'

import type { MemberlistVersion } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'
import { MemberProcess, type MemberOptions } from './member-process.ts'

const KEY = '000102030405060708090a0b0c0d0e0f'
const NEXT_KEY = 'ff'.repeat(32)

interface Setup {
  readonly what: string
  readonly ours: MemberlistOptions
  readonly theirs: Partial<MemberOptions>
  readonly isNew?: boolean
}

const SETUPS: readonly Setup[] = [
  { what: 'plain', ours: { compression: false }, theirs: {} },
  { what: 'compressed', ours: {}, theirs: { compress: true } },
  {
    what: 'encrypted',
    ours: { compression: false, keys: [Buffer.from(KEY, 'hex')] },
    theirs: { key: KEY },
  },
  {
    what: 'labelled, encrypted and compressed',
    ours: { keys: [Buffer.from(KEY, 'hex')], label: 'interop' },
    theirs: { key: KEY, label: 'interop', compress: true },
    isNew: true,
  },
]

let started = 0

async function startOurs(t: TestContext, options: MemberlistOptions): Promise<Memberlist> {
  const bind = { address: '127.0.0.1', port: 0 }
  // The preset allows a stream only one second, which a busy machine can exceed.
  const timing = { ...local(), tcpTimeoutMs: 10_000 }
  const list = await Memberlist.create({ ...timing, name: `ours-${++started}`, bind, ...options })
  t.after(() => list.close())
  return list
}

function startTheirs(
  t: TestContext,
  version: MemberlistVersion,
  options: Partial<MemberOptions>,
): Promise<MemberProcess | undefined> {
  return prepareOrSkip(t, async () => {
    const member = await MemberProcess.start(version, { name: `theirs-${++started}`, ...options })
    t.after(() => member.kill())
    return member
  })
}

interface Received {
  readonly messages: string[]
  readonly events: string[]
}

function record(list: Memberlist): Received {
  const received: Received = { messages: [], events: [] }
  list.on('message', (bytes, from, kind) => {
    received.messages.push(`${kind} ${from?.name}: ${bytes.toString()}`)
  })
  list.on('join', ({ name }) => received.events.push(`join ${name}`))
  list.on('leave', ({ name }, reason) => received.events.push(`${reason} ${name}`))
  list.on('update', ({ name, meta }) => {
    received.events.push(`update ${name} ${Buffer.from(meta).toString()}`)
  })
  return received
}

function untilReceived(where: readonly string[], what: string): Promise<void> {
  return until(`${what} is heard`, () => where.includes(what), { timeoutMs: 30_000 })
}

for (const version of ['0.7.0', '0.1.5'] as const) {
  void suite(`our member and memberlist ${version}`, { concurrency: false }, () => {
    for (const { what, ours, theirs, isNew = false } of SETUPS) {
      if (isNew && version === '0.1.5') continue
      for (const joiner of ['ours joins', 'theirs joins'] as const) {
        void test(`${what}, ${joiner}`, { timeout: 120_000 }, async (t) => {
          const other = await startTheirs(t, version, { ...theirs, state: 'their state' })
          if (other === undefined) return
          let meta = 'our meta'
          const merged: string[] = []
          const list = await startOurs(t, { ...ours, meta: () => Buffer.from(meta) })
          list.shareState({
            local: () => Buffer.alloc(300, 's'),
            merge: (bytes) => merged.push(Buffer.from(bytes).toString()),
          })
          const received = record(list)
          if (joiner === 'ours joins') await list.join([other.address])
          else other.do(`join ${list.address}`)
          await exchangeMessages(list, other, received)
          await other.untilReported('state', 's'.repeat(300))
          await untilReceived(merged, 'their state')

          meta = 'our new meta'
          await list.updateMeta()
          await other.untilReported('update', list.self.name, meta)
          other.do('meta their new meta')
          await untilReceived(received.events, `update ${other.name} their new meta`)

          other.do('leave')
          await untilReceived(received.events, `left ${other.name}`)
          assert.equal(list.members().length, 1)
          assert.equal(list.stats().rejected, 0)
        })
      }
    }

    void test('ours leaves, and is killed and starts again', { timeout: 120_000 }, async (t) => {
      const other = await startTheirs(t, version, {})
      if (other === undefined) return
      const first = await startOurs(t, {})
      await first.join([other.address])
      await other.untilReported('join', first.self.name)
      await first.leave()
      await other.untilReported('leave', first.self.name)
      await first.close()
      const { name, port } = first.self
      const again = await startOurs(t, { name, bind: { address: '127.0.0.1', port } })
      await again.join([other.address])
      await until('both see both', async () => (await other.members()).length === 2)
      await again.close()
      await until('it is found dead', async () => (await other.members()).length === 1, {
        timeoutMs: 30_000,
      })
    })

    void test('theirs is killed, and starts again', { timeout: 120_000 }, async (t) => {
      const [a, b] = [await startTheirs(t, version, {}), await startTheirs(t, version, {})]
      if (a === undefined || b === undefined) return
      const list = await startOurs(t, {})
      const received = record(list)
      await list.join([a.address])
      b.do(`join ${list.address}`)
      await untilReceived(received.events, `join ${b.name}`)
      await a.untilReported('join', b.name)
      await b.kill()
      await untilReceived(received.events, `dead ${b.name}`)
      await a.untilReported('leave', b.name)
    })

    void test('keys change in a running cluster', { timeout: 120_000 }, async (t) => {
      const other = await startTheirs(t, version, { key: KEY })
      if (other === undefined) return
      const keys = [Buffer.from(KEY, 'hex'), Buffer.from(NEXT_KEY, 'hex')] as const
      const list = await startOurs(t, { keys: [keys[0]] })
      const received = record(list)
      await list.join([other.address])
      other.do(`add-key ${NEXT_KEY}`)
      list.keyring.add(keys[1])
      other.do(`use-key ${NEXT_KEY}`)
      await exchangeMessages(list, other, received)
      list.keyring.use(keys[1])
      other.do(`remove-key ${KEY}`)
      list.keyring.remove(keys[0])
      received.messages.length = 0
      other.events.length = 1
      await exchangeMessages(list, other, received)
    })

    void test(
      'one that is stopped is found dead by both, who help each other',
      { timeout: 120_000 },
      async (t) => {
        const [a, b] = [await startTheirs(t, version, {}), await startTheirs(t, version, {})]
        if (a === undefined || b === undefined) return
        const list = await startOurs(t, {})
        const received = record(list)
        await list.join([a.address, b.address])
        await until('all see all', async () => (await a.members()).length === 3)
        b.signal('SIGSTOP')
        t.after(() => b.signal('SIGCONT'))
        await untilReceived(received.events, `dead ${b.name}`)
        await a.untilReported('leave', b.name)
        // A nack from the relay keeps the prober from lowering its own health score.
        assert.ok(list.healthScore <= 1, `${list.healthScore}`)
        b.signal('SIGCONT')
        received.events.length = 0
        await untilReceived(received.events, `join ${b.name}`)
        assert.equal(list.stats().rejected, 0)
      },
    )
  })
}

/** Checks that each sees the other, and sends messages of every kind both ways. */
async function exchangeMessages(
  list: Memberlist,
  other: MemberProcess,
  received: Received,
): Promise<void> {
  const { name } = list.self
  await until('ours sees theirs', () => list.member(other.name)?.state === 'alive')
  await until('theirs sees ours', async () => (await other.members()).includes(name))
  list.sendBestEffort(other.name, Buffer.from('our packet'))
  await other.untilReported('message', 'our packet')
  await list.sendReliable(other.name, Buffer.from('our stream '.repeat(1_000)))
  await other.untilReported('message', 'our stream '.repeat(1_000))
  list.broadcastOnce(Buffer.from('our broadcast'))
  await other.untilReported('message', 'our broadcast')
  other.do(`packet ${name} their packet`)
  await untilReceived(received.messages, `packet ${other.name}: their packet`)
  other.do(`stream ${name} their stream`)
  await untilReceived(received.messages, 'stream undefined: their stream')
  other.do('broadcast their broadcast')
  await untilReceived(received.messages, `packet ${other.name}: their broadcast`)
}

/** Blocks this process for three seconds. The others probe in random order, so it may take another stall to be suspected. */
async function stallUntilRefuting(list: Memberlist): Promise<void> {
  const { incarnation } = list.self
  const hasRefuted = (): boolean => list.self.incarnation > incarnation
  for (let stalls = 0; !hasRefuted(); stalls++) {
    assert.ok(stalls < 5, 'our member refutes no suspicion')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3_000)
    const nextStallMs = performance.now() + 2_000
    await until('it refutes', () => hasRefuted() || performance.now() > nextStallMs)
  }
}

void test(
  'a member that stalls until it is suspected refutes that and stays, here or there',
  { timeout: 120_000 },
  async (t) => {
    const others: MemberProcess[] = []
    for (let i = 0; i < 3; i++) {
      const other = await startTheirs(t, '0.7.0', { preset: 'lan' })
      if (other === undefined) return
      others.push(other)
    }
    const list = await startOurs(t, lan())
    const received = record(list)
    await list.join(others.map(({ address }) => address))
    await until('all see all', async () => {
      const seen = await Promise.all(others.map((other) => other.members()))
      return seen.every(({ length }) => length === 4)
    })
    // A member that stays suspected is declared dead. So each stall must end in a refutation.
    await stallUntilRefuting(list)
    await until('the refutation has been gossiped', () => list.stats().waitingBroadcasts === 0)
    const stalled = others[0]!
    const { incarnation } = list.member(stalled.name)!
    stalled.signal('SIGSTOP')
    await until('it is suspected', () => list.member(stalled.name)?.state === 'suspect', {
      timeoutMs: 30_000,
    })
    stalled.signal('SIGCONT')
    await until('it has refuted that', () => {
      const now = list.member(stalled.name)
      return now?.state === 'alive' && now.incarnation > incarnation
    })
    for (const other of others) assert.equal((await other.members()).length, 4)
    assert.deepEqual(
      received.events.filter((event) => !event.startsWith('join')),
      [],
    )
    for (const { events: event } of others) assert.ok(!event.some(([what]) => what === 'leave'))
  },
)

for (const version of ['0.7.0', '0.1.5'] as const) {
  void test(`a join reads the member list of Go's ${version} to confirm a name conflict`, async (t) => {
    const theirs = await startTheirs(t, version, {})
    if (theirs === undefined) return
    const original = await startOurs(t, { name: 'twin' })
    await original.join([theirs.address])
    await theirs.untilReported('join', 'twin')
    const moved = await startOurs(t, { name: 'twin' })
    await assert.rejects(moved.join([theirs.address]), /"twin" belongs to the alive member/)
  })
}
