import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '../src/api/index.ts'
import { clusterStatus } from '../src/status.ts'
import { upstream } from './support/upstream.ts'

const topics = [{ topic_name: 't', channels: [] }]
const OF_TSQ = { '/stats': { health: 'OK', topics }, '/topic/pause': {} }

test('a node that is too old is refused by name, before any node is changed', async (t) => {
  const info = { features: ['settings', 'queues', 'own_run_time'] }
  const old = await upstream(t, { ...OF_TSQ, '/info': info })
  const current = await upstream(t, { ...OF_TSQ, '/info': { features: ['results'] } })
  const nsqds = [old.address, current.address]
  using admin = new Admin({ nsqd: nsqds })
  const message = new RegExp(`^nsqd ${old.address} is older than tsq 0\\.9\\.0\\. Upgrade`)
  await assert.rejects(admin.pauseTopic('t'), { code: 'NOT_SUPPORTED', message })
  const servers = { lookupds: [], nsqds }
  await assert.rejects(clusterStatus({ servers, isWholeCluster: false, nsqdSecret: '' }), {
    message,
  })
  assert.ok([...old.requests, ...current.requests].every((line) => line.startsWith('GET')))

  info.features.push('results')
  assert.equal((await admin.pauseTopic('t')).nodes.length, 2)
})

test("a node is checked once, and NSQ's nsqd passes", async (t) => {
  const tsq = await upstream(t, { ...OF_TSQ, '/info': { features: ['results'] } })
  const nsq = await upstream(t, { '/stats': { health: 'OK', topics }, '/info': {} })
  using admin = new Admin({ nsqd: [tsq.address, nsq.address] })
  for (let i = 0; i < 3; i++) await admin.stats()
  const checks = [tsq, nsq].map(({ requests }) => requests.filter((one) => one === 'GET /info'))
  assert.deepEqual(checks, [['GET /info'], ['GET /info']])
})
