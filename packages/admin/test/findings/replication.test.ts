import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import { missedNodes } from '../../src/api/missed-nodes.ts'
import { replicationFindings } from '../../src/findings/replication.ts'
import type { NodeReport } from '../../src/findings/report.ts'
import { scheduleFindings } from '../../src/findings/topics.ts'
import type { AdoptedStream } from '../../src/responses/stats/index.ts'
import { report } from './support.ts'

const MIB = 1024 * 1024
const HEALTHY = { home: '17_a', state: 'open', term: 1, last_ok_ms: 20 }

function node(address: string, given: object = {}): NodeReport {
  return report(address, { replication: { ...HEALTHY, ...given } })
}

function adopted(given: Partial<AdoptedStream> = {}): AdoptedStream {
  const counts = { message_count: 120_431, depth: 120_431, bytes: 40 * MIB, read_bytes: 40 * MIB }
  return { home: '17_b1', from: 'b1:4151', state: 'served', ...counts, ...given }
}

function warningsFor(
  ...nodes: readonly Pick<NodeReport, 'address' | 'upMs' | 'replication'>[]
): string[] {
  return replicationFindings(nodes.map((one) => ({ ...report(one.address), ...one }))).map(
    ({ level, cause, next }) => `${level}: ${cause} ${next}`.trim(),
  )
}

function codesOf(...nodes: NodeReport[]): string[] {
  return [...replicationFindings(nodes), ...scheduleFindings(nodes)].map(({ code }) => code)
}

const released = (address: string, ...names: string[]) => {
  const channels = names.map((name) => ({ channel_name: name }))
  const topics = ['t', 't.all.dead'].map((name) => ({ topic_name: name, replicated: true }))
  return report(address, {
    replication: HEALTHY,
    topics: [{ ...topics[0], channels }, topics[1]],
  })
}

const failing = (given: object) => {
  const unmoved = ['a', 'b'].map((topic) => ({ topic, reason: 'x is down', ...given }))
  return warningsFor(node('b1:4151', { unmoved, unmoved_count: 300 })).join('\n')
}

describe('findings about replication', () => {
  it('are absent while healthy, or without replication', () => {
    assert.deepEqual(warningsFor(node('b1:4151'), node('b2:4151')), [])
    assert.deepEqual(warningsFor({ address: 'b1:4151', upMs: 60_000 }), [])
  })

  it('report a lost quorum once for all nodes, with the last error', () => {
    const cut = { state: 'no quorum', last_ok_ms: 41_000 }
    const [only, ...others] = warningsFor(
      node('b1:4151', cut),
      node('b2:4151', { ...cut, error: 'insufficient storage' }),
      node('b3:4151'),
    )
    assert.deepEqual(others, [])
    assert.match(
      only!,
      /^error: Nothing can be published to replicated topics on b1 and b2: .* for 41 s\./,
    )
    assert.match(only!, /The last error: insufficient storage$/)
  })

  it('do not repeat what a node that is cut off says about the others', () => {
    const silent = [{ home: '18_b2', from: 'b2:4151', bytes: MIB, why: 'quiet', due_ms: 3_000 }]
    const cut = {
      ...node('b1:4151', { state: 'no quorum', silent }),
      failing_schedules: [{ name: 'tick', topic: 't', error: 'shard 6 has no leader' }],
    }
    assert.deepEqual(codesOf(cut, node('b2:4151')), ['NO_QUORUM'])
    assert.deepEqual(codesOf(cut), ['NO_QUORUM', 'NODE_ABSENT', 'MOVING', 'SCHEDULE_FAILING'])
  })

  it('report a node that has not reached NATS since its start', () => {
    const connecting = node('b1:4151', { state: 'connecting', last_ok_ms: null })
    assert.deepEqual(warningsFor({ ...connecting, upMs: 3_000 }), [], 'connecting takes a moment')
    const [text] = warningsFor(connecting)
    assert.match(text!, /^error: Replicated topics are closed on b1, to publishers and consumers/)
  })

  it('report unreplicated bytes and the node that must be kept', () => {
    const [text] = warningsFor(node('b1:4151', { state: 'stating', without_copy_bytes: 1.5 * MIB }))
    assert.match(text!, /^notice: 1\.5 MiB of older messages are only on the disk of b1/)
  })

  it('follow the stream of a node of 0.9.0 that is gone', () => {
    const silent = [
      { home: '17_b1', from: 'b1:4151', bytes: 40 * MIB, why: 'quiet', due_ms: 9_000 },
    ]
    // Nodes poll at different times.
    const sooner = [{ ...silent[0], due_ms: 6_000 }]
    assert.deepEqual(
      warningsFor(node('b2:4151', { silent }), node('b3:4151', { silent: sooner })),
      [
        'warning: b1 is stopped or down. Restart or replace b1.',
        'warning: Messages wait in the stream that b1 has from tsq 0.9.0 (40 MiB). Unless it resumes that stream, another node restores them in about 6 s.',
      ],
    )
    const reading = { state: 'reading', message_count: null, depth: null, read_bytes: 18 * MIB }
    assert.deepEqual(
      [reading, { depth: 7 }, { state: 'settled', depth: 0 }].map((given) =>
        warningsFor(node('b2:4151', { adopted: [adopted(given)] })),
      ),
      [
        ['warning: b2 is restoring the stream that b1 had from tsq 0.9.0: 45% of 40 MiB.'],
        ['notice: b2 has restored the stream that b1 had from tsq 0.9.0. Messages left in it: 7.'],
        [],
      ],
    )
  })

  it('report a missing replica once', () => {
    const degraded = { available_replicas: 2, unavailable_servers: ['nats-a'] }
    assert.deepEqual(warningsFor(node('b2:4151', degraded), node('b3:4151', degraded)), [
      'warning: Only two of three NATS servers hold the messages of b2 and b3. The next NATS failure stops publishing to replicated topics. Check that nats-a is running, that its disk works, and that it reaches the other servers.',
    ])
    assert.deepEqual(warningsFor(node('b2:4151', { available_replicas: 3 })), [])
  })

  it('warn of a silent node for five minutes, and say if its local topics are missing', () => {
    const missing = (ms: number, given: object = {}) =>
      node('b2:4151', { absent_peers: [{ address: 'b1:4151', age_ms: ms }], ...given })
    assert.deepEqual(warningsFor(missing(9_000)), [
      'warning: b1 has been stopped or down for 9 s. Restart or replace b1.',
    ])
    assert.match(warningsFor(missing(300_000)).join(), /^done: .* 5 min\. The replicated topics do/)
    const scope = { replicated_topics: 'invoices' }
    assert.match(warningsFor(missing(300_000, scope)).join(), /^notice: .* Local topics are not/)
    assert.match(warningsFor(node('b1:4151'), missing(9_000, scope)).join(), /s\. b1 is running/)
    const missed = (ms: number, hasLocal: boolean) =>
      missedNodes([missing(ms).replication], hasLocal).length
    assert.deepEqual([missed(9_000, true), missed(9_000, false), missed(300_000, true)], [1, 0, 0])
  })

  it('do not miss a node without a stream that has responded', () => {
    const [b1, b2] = [
      ['b1:4151', 'b2:4151'],
      ['b2:4151', 'b1:4151'],
    ].map(([address, other]) => {
      const peers = [{ address: other, home: '' }]
      return node(address!, { address, home: null, peers }).replication
    })
    assert.deepEqual([missedNodes([b1, b2]).length, missedNodes([b1])[0]?.node], [0, 'b2:4151'])
  })

  it('say nothing of the stream of a drained node', () => {
    const silent = [{ home: '17_b1', from: 'b1:4151', bytes: MIB, drained: true, why: 'due' }]
    const other = node('b2:4151', { silent, peers: [{ address: 'b1:4151', home: '17_b1' }] })
    assert.deepEqual([warningsFor(other), missedNodes([other.replication])], [[], []])
  })

  it('do not blame the connection of a replaced machine for the stream that it has left', () => {
    const silent = [{ home: '17_b1', from: 'b1:4151', bytes: MIB, why: 'quiet', due_ms: 1 }]
    assert.deepEqual(codesOf(node('b1:4151', { silent }), node('b2:4151', { silent })), ['MOVING'])
  })

  it('name the topics and channels that an upgrade from 0.9.0 changes', () => {
    const nodes = [released('b1:1', 'all', 'own'), released('b2:1', 'all'), released('b3:1')]
    assert.match(
      warningsFor(...nodes).join('\n'),
      /^notice: .* applies to topic t\. .* whole topic: t\/own \(b1\)\. Upgrade b1, b2 and b3, .*$/,
    )
  })

  it('report failed moves once for each reason, as an error if publishes are refused', () => {
    assert.match(failing({ age_ms: 1 }), /^notice: .* topics a and b .*: x is down\. .* 300 .*$/)
    assert.match(failing({ age_ms: 60_000 }), /^warning: /)
    assert.match(failing({ refusing: true }), /^error: .*Publishes are refused/)
  })

  it('report a stream with lost records once', () => {
    const silent = [{ home: '17_b1', from: 'b1:4151', bytes: MIB, why: 'damaged' }]
    const [warning, ...others] = warningsFor(
      node('b2:4151', { silent }),
      node('b3:4151', { silent }),
    )
    assert.match(warning!, /^error: No NATS server can read some records of replica stream 17_b1/)
    assert.deepEqual(others, [])
  })

  it('explain why no node restores a stream', () => {
    const stream = { home: '17_b1', from: 'b1:4151', bytes: 40 * MIB }
    const full = node('b2:4151', { silent: [{ ...stream, why: 'no room' }] })
    const old = node('b3:4151', { silent: [{ ...stream, why: 'needs a newer tsq' }] })
    assert.match(
      warningsFor(full, old)[1]!,
      /^error: .*: b2 has too little disk space, b3 needs a newer tsq\. Start b1/,
    )
  })

  it('include ports if nodes share a host', () => {
    const [text] = warningsFor(node('a:4151', { state: 'no quorum' }), node('a:4161'))
    assert.match(text!, /on a:4151: /)
  })
})
