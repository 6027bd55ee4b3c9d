import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import type { Nsqd } from '@tsq/nsqd'
import { TempFolder, until } from '@tsq/testing'

import { PlainWorld } from '../matrix/plain-world.ts'
import { startNsqd, tsq } from '../support/tsq.ts'

const channelsOf = ({ broker }: Nsqd, topic = 't') =>
  [...broker.find(topic)!.channels.keys()].toSorted()

async function restartFirst(world: PlainWorld, meanwhile?: () => Promise<unknown>): Promise<void> {
  await world.stop(world.first)
  await meanwhile?.()
  await world.restart(world.first)
}

test("a node that returns learns the channels that were created for all, and no host's own", async (t) => {
  const world = await PlainWorld.start(t)
  const other = world.nodes[1]!
  await world.must('channel create t c')
  await restartFirst(world, async () => {
    await world.must('channel create t fraud')
    await world.must('channel set t fraud alert_after=1m')
    await tsq('channel', 'create', 't', 'by-command', `--nsqd-http-address=${other.address}`)
    await world.http(other, 'POST', '/channel/create?topic=t&channel=by-request')
  })
  await world.http(world.first, 'POST', '/pub?topic=t', 'm')
  assert.deepEqual(channelsOf(other.nsqd), ['by-command', 'by-request', 'c', 'fraud'])
  assert.deepEqual(channelsOf(world.first.nsqd), ['c', 'fraud'])
  const fraud = world.first.nsqd.broker.find('t')!.channels.get('fraud' as never)!
  assert.deepEqual([fraud.stats().depth, fraud.settings.alertAfterMs], [1, 60_000])
})

test('what was deleted on one node does not come back with its restart', async (t) => {
  const world = await PlainWorld.start(t)
  for (const target of ['t c', 't gone', 'retired c']) await world.must(`channel create ${target}`)
  await world.http(world.first, 'POST', '/channel/delete?topic=t&channel=gone')
  await world.http(world.first, 'POST', '/topic/delete?topic=retired')
  await restartFirst(world)
  assert.deepEqual(channelsOf(world.first.nsqd), ['c'])
  assert.equal(world.first.nsqd.broker.find('retired'), undefined)
})

test("a restored node also takes the other nodes' channels, at its first start only", async (t) => {
  using folder = new TempFolder('restored')
  const world = await PlainWorld.start(t)
  const create = (name: string) =>
    world.http(world.nodes[1]!, 'POST', `/channel/create?topic=t&channel=${name}`)
  await world.must('channel create t c')
  const { dataPath } = world.first.nsqd.options
  const file = path.join(folder.path, 'backup')
  assert.equal((await tsq('backup', dataPath, file)).code, 0)
  await create('since-the-backup')
  await restartFirst(world, async () => {
    rmSync(dataPath, { recursive: true })
    assert.equal((await tsq('restore', file, dataPath)).code, 0)
  })
  await create('own')
  await restartFirst(world)
  assert.deepEqual(channelsOf(world.first.nsqd), ['c', 'since-the-backup'])
})

test('a replaced machine gets the topics that were created for all, through gossip', async (t) => {
  const options = { gossipAddress: '127.0.0.1:0', autoCreateTopics: false }
  const other = await startNsqd(t, undefined, options)
  const flag = `--lookupd-http-address=${other.httpAddress}`
  for (const line of [
    'topic create a',
    'channel create a c',
    'channel create b c',
    'channel create a replay beginning',
    'topic set d ttl=1h',
  ])
    assert.equal((await tsq(...line.split(' '), flag)).code, 0)
  await tsq('topic', 'create', 'own', `--nsqd-http-address=${other.httpAddress}`)
  const fresh = await startNsqd(t, undefined, { ...options, gossipJoin: [other.gossip!.address] })
  await until('it has the topics', () => fresh.broker.size > 0)
  assert.deepEqual(
    fresh.broker
      .list()
      .map(({ name, settings }) => [name, channelsOf(fresh, name), settings.view().own]),
    [
      ['a', ['c', 'replay'], {}],
      ['b', ['c'], {}],
      ['d', [], { ttl: '1h' }],
    ],
  )
  const { status } = await fetch(`http://${fresh.httpAddress}/pub?topic=b`, {
    method: 'POST',
    body: 'm',
  })
  assert.equal(status, 200)
  const channel = fresh.broker.find('b')!.channels.get('c' as never)!
  await until('the channel has the message', () => channel.stats().depth === 1)
})
