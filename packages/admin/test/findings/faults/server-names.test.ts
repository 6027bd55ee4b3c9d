import assert from 'node:assert/strict'
import { test } from 'node:test'

import { sentenceOf } from '../../../src/findings/finding.ts'
import { clusterFindings } from '../../../src/findings/index.ts'
import { serverName } from '../../../src/responses/stats/index.ts'
import { report } from '../support.ts'

const PLACEHOLDER = serverName('Server name unknown at this time (peerID: x1)')

for (const [refusing, name] of [
  [['c'], 'c:4222'],
  [['b', 'c'], 'the server with peer ID x1'],
  [[], 'the server with peer ID x1'],
] as [string[], string][]) {
  test(`a server that NATS cannot name is "${name}" if ${refusing.length} refuse connections`, () => {
    const servers = ['a', 'b', 'c'].map((host) => ({
      address: `${host}:4222`,
      ...(refusing.includes(host) ? { result: 'refused' } : { result: 'ok', name: host }),
    }))
    const replication = {
      state: 'open',
      available_replicas: 2,
      unavailable_servers: [PLACEHOLDER],
      nats: { servers: [{ name: PLACEHOLDER }] },
      diagnosis: { servers, replicas: [{ name: PLACEHOLDER, ms: 1_500 }] },
    }
    const text = clusterFindings([report('a:4151', { replication })], [])
      .map(sentenceOf)
      .join('\n')
    assert.ok(text.includes(`Check that ${name} is running`), text)
    assert.doesNotMatch(text, /name unknown/)
  })
}
