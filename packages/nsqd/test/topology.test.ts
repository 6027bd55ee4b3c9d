import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { ANYWHERE } from '@tsq/broker'
import type { ChannelSnapshot, StatsSnapshot } from '@tsq/admin/stats'
import { Client, until } from '@tsq/testing'

import type { Nsqd, NsqdOptions } from '../src/index.ts'
import { localityOf } from '../src/topology.ts'
import { get, post } from './support/http.ts'
import { runNsqd } from './support/nsqd.ts'

const ON: Partial<NsqdOptions> = {
  experiments: ['topology-aware-consumption'],
  topologyRegion: 'eu',
  topologyZone: 'eu-1',
}

async function consumer(
  nsqd: Nsqd,
  region: string,
  zone: string,
  readyCount: number,
): Promise<Client> {
  const client = await Client.open(nsqd.tcpAddress)
  await client.request('IDENTIFY', JSON.stringify({ topology_region: region, topology_zone: zone }))
  await client.subscribe('t', 'c', readyCount)
  return client
}

async function channelOf(nsqd: Nsqd): Promise<ChannelSnapshot> {
  const { topics } = JSON.parse(await get(nsqd, '/stats?format=json')) as StatsSnapshot
  return topics![0]!.channels[0]!
}

describe('topology-aware consumption', () => {
  it('prefers the same zone, then the same region, then any consumer', async (t) => {
    const nsqd = await runNsqd(t, ON)
    const far = await consumer(nsqd, 'us', 'us-1', 2)
    const region = await consumer(nsqd, 'eu', 'eu-2', 2)
    const zone = await consumer(nsqd, 'eu', 'eu-1', 2)
    const ready = (): boolean =>
      [...nsqd.statsSource().sessions].every((s) => s.subscriber.readyCount === 2)
    await until('the ready counts', ready)
    const received = (): number[] => [zone, region, far].map(({ messages }) => messages.length)
    for (const expected of [
      [1, 0, 0],
      [2, 0, 0],
      [2, 1, 0],
      [2, 2, 0],
      [2, 2, 1],
      [2, 2, 2],
    ]) {
      await post(nsqd, '/pub?topic=t', 'x')
      await until(expected.join(' '), () => received().join(' ') === expected.join(' '))
    }
    const stats = await channelOf(nsqd)
    assert.equal(stats.zone_local_msg_count, 2)
    assert.equal(stats.region_local_msg_count, 2)
    assert.equal(stats.global_msg_count, 2)
  })

  it('holds nothing back, and delivers a backlog to any ready consumer', async (t) => {
    const nsqd = await runNsqd(t, ON)
    await post(nsqd, '/topic/create?topic=t')
    await post(nsqd, '/channel/create?topic=t&channel=c')
    for (let i = 0; i < 10; i++) await post(nsqd, '/pub?topic=t', 'x')
    const far = await consumer(nsqd, 'us', 'us-1', 4)
    await far.take(4)
    const zone = await consumer(nsqd, 'eu', 'eu-1', 100)
    await zone.take(6)
    const stats = await channelOf(nsqd)
    assert.equal(stats.global_msg_count, 4)
    assert.equal(stats.zone_local_msg_count, 6)
  })

  it('is off by default, and everything counts as global', async (t) => {
    const nsqd = await runNsqd(t, { topologyRegion: 'eu', topologyZone: 'eu-1' })
    const zone = await consumer(nsqd, 'eu', 'eu-1', 10)
    await post(nsqd, '/pub?topic=t', 'x')
    await zone.take(1)
    const stats = await channelOf(nsqd)
    assert.equal(stats.global_msg_count, 1)
    assert.equal(stats.zone_local_msg_count, undefined)
    assert.match(await get(nsqd, '/info'), /"topology_zone":"eu-1","topology_region":"eu"/)
  })

  it('treats two empty names as equal, but prefers consumers only if the node has a name', () => {
    const node = { ...ON, topologyRegion: '', topologyZone: '', experiments: ON.experiments! }
    const nowhere = { topologyRegion: '', topologyZone: '' }
    assert.deepEqual(localityOf(nowhere, node), { kind: 'zone', rank: 0 })
    assert.deepEqual(localityOf(nowhere, { ...node, topologyRegion: 'eu' }), {
      kind: 'zone',
      rank: 1,
    })
    assert.deepEqual(localityOf(nowhere, { ...node, experiments: ['other'] }), ANYWHERE)
  })
})
