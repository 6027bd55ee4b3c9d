import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'
import { Client, until } from '@tsq/testing'

import type { Nsqd } from '../../src/index.ts'
import { finishPublishes } from '../../src/session/pending-publishes.ts'
import { NodeFiles } from '../../src/system/node-files.ts'
import { call } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

interface SlowNode {
  readonly nsqd: Nsqd
  readonly client: Client
  readonly endSyncs: () => void
}

/** An nsqd with a client whose publish waits for a sync. */
async function slowNode(t: TestContext, shutdownGraceMs = 20_000): Promise<SlowNode> {
  const held: ((error: null) => void)[] = []
  const sync = t.mock.method(
    NodeFiles.prototype,
    'syncLater',
    (_: number, done: (error: null) => void) => void held.push(done),
  )
  const endSyncs = (): void => {
    sync.mock.restore()
    for (const done of held.splice(0)) done(null)
  }
  t.after(endSyncs)
  const nsqd = await runNsqd(t, { ackAfter: 'fsync', shutdownGraceMs })
  const client = await Client.open(nsqd.tcpAddress)
  client.socket.on('end', () => client.close())
  client.command('PUB orders', 'one')
  await until('the sync begins', () => held.length > 0)
  return { nsqd, client, endSyncs }
}

/** Runs the timers of the next ten seconds, with I/O in between. */
async function passTime(t: TestContext): Promise<void> {
  for (let i = 0; i < 100; i++) {
    await nextTurn()
    t.mock.timers.tick(100)
  }
}

void test('a shutdown answers the publishes that wait for a slow sync, and takes no more', async (t) => {
  const { nsqd, client, endSyncs } = await slowNode(t)
  const { intake } = nsqd.broker.find('orders')!
  const response = call(nsqd.httpAddress, 'POST', '/pub?topic=orders', 'two')
  await until('both are written', () => intake.messageCount === 2)
  assert.equal(nsqd.closeGraceMs, 20_000)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const closed = nsqd.close()
  await passTime(t)
  client.command('PUB orders', 'too late')
  await nextTurn()
  endSyncs()
  assert.equal(await client.response(), 'OK')
  assert.equal((await response).body, 'OK')
  await passTime(t)
  await closed
  assert.equal(intake.messageCount, 2)
})

void test('a shutdown closes the connection once the grace period has passed', async (t) => {
  const { nsqd, client, endSyncs } = await slowNode(t, 0)
  const closed = nsqd.close()
  await client.ended()
  assert.deepEqual(client.frames, [])
  endSyncs()
  await closed
})

void test('a shutdown waits for a slow sync until the end of the grace period, and no longer', async (t) => {
  const { nsqd, endSyncs } = await slowNode(t)
  const { broker } = nsqd
  const clock = new ManualClock()
  const mocks = [
    t.mock.method(broker.clock, 'now', () => clock.now()),
    t.mock.method(broker.clock, 'after', (ms: number, run: () => void) => clock.after(ms, run)),
  ]
  let hasEnded = false
  void finishPublishes(broker, [] as never, clock.now() + 1_000).then(() => (hasEnded = true))
  const states: boolean[] = []
  for (const ms of [980, 19, 1]) {
    clock.advance(ms)
    await nextTurn()
    states.push(hasEnded)
  }
  for (const { mock } of mocks) mock.restore()
  endSyncs()
  assert.deepEqual(states, [false, false, true])
})

void test('the error for an invalid command waits behind the OK of a slow publish', async (t) => {
  const { client, endSyncs } = await slowNode(t)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  client.command('NONSENSE')
  await passTime(t)
  endSyncs()
  assert.equal((await client.next()).text, 'OK')
  assert.match((await client.next()).text, /^E_INVALID/)
  await client.ended()
})
