import assert from 'node:assert/strict'
import { test } from 'node:test'

import { natsFindings } from '../../src/findings/nats.ts'
import { replicationFindings } from '../../src/findings/replication.ts'
import { report } from './support.ts'

const NAMES = ['n1', 'n2', 'n3']

/** A node that monitors one server, and knows the versions of all. */
function node(own: string, given: object = {}, streams: object[] = []) {
  const servers = NAMES.map((name) => ({
    name,
    version: '2.15.3',
    age_ms: 0,
    ...(name === own && { age_ms: 900, synced: true, ...given }),
  }))
  const nats = { servers, streams, streams_age_ms: 0 }
  return report(`${own}:4151`, { replication: { state: 'open', available_replicas: 3, nats } })
}

test('nodes that each monitor one server cover all of them', () => {
  assert.deepEqual(natsFindings(NAMES.map((name) => node(name))), [])
  const [finding, ...more] = natsFindings([node('n1')])
  assert.match(finding!.cause, /^Not checked: syncing and free space of NATS on n2 and n3\./)
  assert.deepEqual([finding!.level, more], ['notice', []])
})

for (const [code, level, given] of [
  ['NATS_NOT_SYNCING', 'warning', { synced: false }],
  ['NATS_TOO_OLD', 'warning', { version: '2.10.1', required_version: '2.15.3' }],
  ['NATS_ALMOST_FULL', 'notice', { storage_limit_bytes: 1_000, storage_free_bytes: 0 }],
  ['CERTIFICATE_EXPIRING', 'notice', { certificate_expires_in_ms: 60_000 }],
  ['CERTIFICATE_EXPIRED', 'warning', { certificate_expires_in_ms: -1 }],
] as const) {
  test(`${code} names the server once`, () => {
    const found = natsFindings([node('n1'), node('n2', given), node('n2', given), node('n3')])
    assert.deepEqual(
      found.map((one) => [one.code, one.level, one.cause.match(/\bn\d/g)]),
      [[code, level, ['n2']]],
    )
  })
}

test('the replicas of the shards and the catalog count', () => {
  for (const [count, expected] of [
    [3, /^$/],
    [2, /^NATS_SERVER_MISSING Only two .* hold shard 4 and the catalog\..*$/],
    [1, /^NATS_SERVER_MISSING Only one .*$/],
    [0, /^NO_QUORUM .* shard 4 and the catalog.*$/],
  ] as const) {
    const streams = ['shard 4', 'catalog'].map((name) => ({ name, available_replicas: count }))
    const found = replicationFindings(NAMES.map((name) => node(name, {}, streams)))
    assert.match(found.map(({ code, cause }) => `${code} ${cause}`).join('\n'), expected)
  }
})
