import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import { PlainWorld } from '../matrix/plain-world.ts'
import { startNsqd } from '../support/tsq.ts'

test('a node that returns learns a new channel, but neither a canary nor a deleted one', async (t) => {
  const world = await PlainWorld.start(t)
  await world.must('channel create t c')
  // Deleting it on the node leaves its name with nsqlookupd.
  for (const verb of ['create', 'delete'])
    await world.http(world.first, 'POST', `/channel/${verb}?topic=t&channel=gone`)
  await world.stop(world.first)
  for (const [name, limit] of Object.entries({ canary: 'never', fraud: '1m' })) {
    await world.must(`channel create t ${name}`)
    await world.must(`channel set t ${name} alert_after=${limit}`)
  }
  await world.restart(world.first)
  await world.http(world.first, 'POST', '/pub?topic=t', 'm')
  const { channels, own } = world.first.nsqd.broker.find('t')!
  await until('it knows the channels', () => own.cleaner.keptFrom === Infinity)
  assert.deepEqual(
    Array.from(
      channels.values(),
      (one) => `${one.name} ${one.stats().depth} ${one.settings.alertAfterMs}`,
    ),
    ['c 1 unset', 'fraud 1 60000'],
  )
})

test('it also learns them through gossip', async (t) => {
  const gossipAddress = '127.0.0.1:0'
  const other = await startNsqd(t, undefined, { gossipAddress })
  for (const name of ['c', 'fraud']) other.broker.topic('t' as never).channel(name as never)
  const before = await startNsqd(t)
  const { nodeId, dataPath } = before.options
  before.broker.topic('t' as never).channel('c' as never)
  await before.close()
  const gossipJoin = [other.gossip!.address]
  await using after = await startNsqd(t, nodeId, { dataPath, gossipAddress, gossipJoin })
  await fetch(`http://${after.httpAddress}/pub?topic=t`, { method: 'POST', body: 'm' })
  const { channels } = after.broker.find('t')!
  await until('it has the message', () => channels.get('fraud' as never)?.stats().depth === 1)
})
