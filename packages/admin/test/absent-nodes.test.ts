import assert from 'node:assert/strict'
import { test } from 'node:test'

import { clusterStatus } from '../src/status.ts'
import { unusedAddress, upstream } from './support/upstream.ts'

test('a node that has long been silent is absent only while a NATS server is missing', async (t) => {
  const gone = await unusedAddress()
  const absentWith = async (fields: object): Promise<readonly string[]> => {
    const silent = [{ address: gone, age_ms: 3_600_000 }]
    const replication = { state: 'open', absent_peers: silent, ...fields }
    const { address } = await upstream(t, { '/stats': { health: 'OK', topics: [], replication } })
    const servers = { lookupds: [], nsqds: [address] }
    const status = await clusterStatus({ servers, isWholeCluster: false, nsqdSecret: '' })
    assert.equal(status.nodes.length, 1)
    return status.absent
  }
  const degraded = { available_replicas: 2, unavailable_servers: ['n2'] }
  assert.deepEqual(await absentWith(degraded), [gone])
  assert.deepEqual(await absentWith({ available_replicas: 3 }), [], 'it may have been retired')
  const peers = [{ home: '', address: gone }]
  assert.deepEqual(await absentWith({ ...degraded, peers }), [], 'it has returned')
  const recent = { absent_peers: [{ address: gone, age_ms: 9_000 }] }
  assert.deepEqual(await absentWith(recent), [gone], 'it may be restarting')
  const adopted = [{ home: '2_a', from: gone, state: 'settled' }]
  assert.deepEqual(await absentWith({ ...degraded, absent_peers: [], adopted }), [gone], '0.9.0')
})
