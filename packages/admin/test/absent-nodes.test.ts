import assert from 'node:assert/strict'
import { test } from 'node:test'

import { clusterStatus } from '../src/status.ts'
import { unusedAddress, upstream } from './support/upstream.ts'

test('a node whose stream was delivered is absent while a NATS server is missing', async (t) => {
  const gone = await unusedAddress()
  const absentWith = async (fields: object): Promise<readonly string[]> => {
    const adopted = [{ home: '2_a', from: gone, state: 'settled' }]
    const replication = { home: '1_a', state: 'open', adopted, ...fields }
    const { address } = await upstream(t, { '/stats': { health: 'OK', topics: [], replication } })
    const servers = { lookupds: [], nsqds: [address] }
    const status = await clusterStatus({ servers, isWholeCluster: false, nsqdSecret: '' })
    assert.equal(status.nodes.length, 1)
    return status.absent
  }
  const degraded = { available_replicas: 2, unavailable_servers: ['n2'] }
  assert.deepEqual(await absentWith(degraded), [gone])
  assert.deepEqual(await absentWith({ available_replicas: 3 }), [], 'it may have been retired')
  const peers = [{ home: '2_b', address: gone }]
  assert.deepEqual(await absentWith({ ...degraded, peers }), [], 'it has a new stream')
})
