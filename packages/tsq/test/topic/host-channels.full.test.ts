import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { Nsqd } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import { PlainWorld } from '../matrix/plain-world.ts'
import { tsq } from '../support/tsq.ts'

// Every node here has the broadcast address 127.0.0.1.
const hostChannels = ['t/theirs@other', 't/ours@other', 't/ours@127.0.0.1', 'u/unlisted@other']

const channelsOf = ({ broker }: Nsqd) => [...broker.find('t')!.channels.keys()].toSorted()

async function createOn(world: PlainWorld, index: number, ...channels: string[]): Promise<void> {
  await world.http(world.nodes[index]!, 'POST', '/topic/create?topic=t')
  for (const name of channels)
    await world.http(world.nodes[index]!, 'POST', `/channel/create?topic=t&channel=${name}`)
  await world.settle()
}

test("a new node takes every channel from discovery but another host's", async (t) => {
  const world = await PlainWorld.start(t, { hostChannels })
  await createOn(world, 0, 'theirs', 'ours', 'unlisted')
  await world.http(world.nodes[1]!, 'POST', '/pub?topic=t', 'm')
  await world.settle()
  const { nsqd } = world.nodes[1]!
  assert.deepEqual(channelsOf(nsqd), ['ours', 'unlisted'])
  for (const channel of nsqd.broker.find('t')!.channels.values())
    assert.equal(channel.stats().depth, 1)

  await createOn(world, 1, 'theirs')
  assert.deepEqual(channelsOf(nsqd), ['ours', 'theirs', 'unlisted'])
})

test('status misses a channel only on the hosts that should have it', async (t) => {
  const world = await PlainWorld.start(t, { hostChannels })
  await createOn(world, 1, 'all')
  await createOn(world, 0, 'all', 'theirs', 'ours')
  await world.http(world.nodes[1]!, 'POST', '/pub?topic=t', 'm')
  const flag = `--lookupd-http-address=${world.lookupds[0]!.httpAddress}`
  const { out } = await tsq('status', '--all', flag)
  assert.deepEqual(out.match(/\S+(?= of t is missing)/g), ['ours'])
})

test("a restored node leaves out another host's channel", async (t) => {
  using folder = new TempFolder('restored')
  const world = await PlainWorld.start(t, { hostChannels })
  await world.must('channel create t all')
  const { dataPath } = world.first.nsqd.options
  const file = path.join(folder.path, 'backup')
  assert.equal((await tsq('backup', dataPath, file)).code, 0)
  await createOn(world, 1, 'theirs', 'ours')
  await world.stop(world.first)
  rmSync(dataPath, { recursive: true })
  assert.equal((await tsq('restore', file, dataPath)).code, 0)
  await world.restart(world.first)
  assert.deepEqual(channelsOf(world.first.nsqd), ['all', 'ours'])
})

test('an entry needs a topic, a channel and one host', async () => {
  for (const entry of ['t/c', 'c@h', 't/c@', 't/c*@h', 't/c@h,t/d@h'])
    await assert.rejects(Nsqd.start({ hostChannels: [entry] }), /must be topic\/channel@host/)
})
