// The contract of the in-memory test double, checked against real NATS servers.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { checkStreamContract, type StreamDamage } from '@tsq/cluster/testing'
import { silentLogger } from '@tsq/daemon'
import { connectNats, type NatsLink } from '@tsq/cluster/nats'
import { NatsCluster, until } from '@tsq/testing'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const WAIT = { timeoutMs: 60_000, everyMs: 200 }
const DAMAGE_ROUNDS = 3

async function damage(
  nats: NatsCluster,
  link: NatsLink,
  streamName: string,
  { records, on, isNoticed }: StreamDamage,
) {
  const stream = `TSQ_${streamName}`
  const { state } = await link.streams.info(stream)
  const servers = on === 'leader' ? nats.servers.slice(0, 1) : nats.servers
  for (const server of nats.servers) {
    await until(
      'all is replicated',
      async () => (await server.recordsOf(stream)) === state.messages,
    )
  }
  const texts = [...records.values()]
  // At its start, NATS rewrites the records after its last Raft snapshot, which repairs them. It
  // takes a snapshot when it stops, but that can fail, for example while another is being written.
  for (let round = 1; round <= DAMAGE_ROUNDS; round++) {
    // A running server would answer from its cache.
    await Promise.all(servers.map((server) => server.stop()))
    for (const server of servers) {
      const count = server.damage(stream, texts, isNoticed)
      if (round === 1) assert.equal(count, records.size)
    }
    await nats.start()
    const view = await listWhileFirstLeads(nats, link, streamName)
    if (!servers.some((server) => server.hasStored(stream, texts))) return view
  }
  return assert.fail('NATS repaired the records at every start')
}

/** Elects the first server. A listing counts only if that server has led from before it until after it. */
async function listWhileFirstLeads(nats: NatsCluster, link: NatsLink, streamName: string) {
  const stream = `TSQ_${streamName}`
  const first = nats.servers[0]!
  const leadsSince = async () => (await first.detailOf(stream))?.cluster?.leader_since
  let views: Awaited<ReturnType<NatsLink['replicaStreams']['list']>> = []
  const isListed = async (): Promise<boolean> => {
    const current = await nats.leaderOf(stream)
    const placement = JSON.stringify({ placement: { preferred: first.name } })
    if (current !== undefined && current !== first) {
      await link.request(`$JS.API.STREAM.LEADER.STEPDOWN.${stream}`, placement).catch(() => {})
    }
    const since = await leadsSince()
    if (current !== first || since === undefined) return false
    views = await link.replicaStreams.list().catch(() => [])
    const areLed = views.length > 0 && views.every(({ hasLeader }) => hasLeader)
    return areLed && (await leadsSince()) === since
  }
  await until('the damaged server leads', isListed, WAIT)
  return views.find((view) => view.streamName === streamName)!
}

test('NATS behaves like the in-memory streams', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program)
  const options = { credentials: '', tls: {}, monitor: [], name: 'test', logger: silentLogger() }
  await using link = await connectNats({ ...options, servers: nats.urls })
  await checkStreamContract(t, {
    streams: link.replicaStreams,
    catalog: link.transport.catalog,
    damage: (streamName, what) => damage(nats, link, streamName, what),
  })
})
