// Replicated topics are opened after the start, so discovery hears of them as it does of new topics.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { MemoryBroker, replicator } from '@tsq/broker/testing'
import { type HttpClient, silentLogger } from '@tsq/daemon'
import type { GossipMember } from '@tsq/gossip'

import { GossipTopicWatcher } from '../../src/gossip/topic-watcher.ts'
import { Lookupds } from '../../src/lookup/lookupds.ts'
import type { NsqdOptions } from '../../src/options/options.ts'
import { RESTORED_MARKER } from '../../src/shared-topics/restored-channels.ts'
import { SharedTopics } from '../../src/shared-topics/shared-topics.ts'

/** Restarts a node with the replicated channel `t/c`, while another host has the channel `archive` in every topic. */
async function restart(t: TestContext, isRestored: boolean) {
  const before = new MemoryBroker()
  before.channel('t', 'c')
  await before.close()
  const { files, clock } = before
  if (isRestored) files.replace(`/data/${RESTORED_MARKER}`, Buffer.alloc(0), true)
  const broker = new MemoryBroker({}, files, clock, replicator)
  const announced: string[] = []
  const gossip = {
    joined: Promise.resolve(),
    directory: { durableChannels: () => ['archive'] },
    change: (_: string, topic: string, channel: string) => announced.push(`${topic}/${channel}`),
  } as unknown as GossipMember
  const lookupds = new Lookupds({
    addresses: [],
    clock,
    random: broker.random,
    logger: silentLogger(),
    client: {} as HttpClient,
    requestTimeoutMs: 5_000,
    gossip,
    identity: () => ({}),
    topics: () => broker.list(),
  })
  t.after(() => lookupds.close())
  broker.watcher = new SharedTopics({
    options: { dataPath: '/data' } as NsqdOptions,
    broker,
    replication: undefined,
    lookupds,
    peerClient: undefined,
    next: new GossipTopicWatcher(gossip, lookupds),
  })
  broker.replicated.open()
  broker.topic('new')
  await setImmediate()
  broker.advance(1_000)
  await setImmediate()
  const channelsOf = (topic: string) => [...broker.topic(topic).channels.keys()]
  return { announced, channelsOf }
}

test("a restart gives a replicated topic no other host's channel, although a new topic gets it", async (t) => {
  const { announced, channelsOf } = await restart(t, false)
  assert.deepEqual([channelsOf('t'), channelsOf('new')], [['c'], ['archive']])
  assert.ok(announced.includes('t/c'), 'consumers must still find the topic')
})

test("a restored node's replicated topic takes the channels that it may have had since the backup", async (t) => {
  const { channelsOf } = await restart(t, true)
  assert.deepEqual(channelsOf('t'), ['c', 'archive'])
})
