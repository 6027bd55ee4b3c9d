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
    assert.deepEqual(codesOf(cut), ['NO_QUORUM', 'NODE_ABSENT', 'SCHEDULE_FAILING'])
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

  it("follow the adoption of a dead node's messages to its end", () => {
    const stream = { home: '17_b1', from: 'b1:4151', bytes: 40 * MIB }
    const quiet = [{ ...stream, why: 'quiet', due_ms: 9_000 }]
    const silent = [{ ...stream, why: 'due', due_ms: 0 }]
    const reading = { state: 'reading', message_count: null, depth: null, read_bytes: 18 * MIB }
    const steps = [
      { silent },
      // The other node has not polled again yet.
      { adopted: [adopted(reading)] },
      { adopted: [adopted()] },
      { adopted: [adopted({ depth: 7 })] },
      { adopted: [adopted({ state: 'settled', depth: 0 })] },
    ].map((given) => warningsFor(node('b2:4151', given), node('b3:4151', { silent })))
    // Nodes poll at different times.
    assert.deepEqual(
      warningsFor(
        node('b2:4151', { silent: quiet }),
        node('b3:4151', { silent: [{ ...quiet[0], due_ms: 6_000 }] }),
      ),
      [
        'warning: b1 has stopped sending heartbeats. Unless it recovers, another node adopts its replicated messages (40 MiB) in about 6 s. Restart b1, or wait for that.',
      ],
    )
    const expected = [
      /^warning: b1 is down\. Another node is about to adopt its replicated messages \(40 MiB\)\. Restart b1/,
      /^warning: b1 is down\. b2 is adopting its replicated messages: 45% of 40 MiB restored/,
      /^notice: b1 is down\. b2 .* 120,431 of 120,431 are left\. Keep consumers connected to b2\.$/,
      /^notice: b1 is down\. b2 .* 7 of 120,431 are left\./,
      /^done: b1 is down\. b2 has delivered all 120,431 adopted messages of its replicated topics\. No action is needed; b1 can/,
    ]
    for (const [i, texts] of steps.entries()) {
      assert.equal(texts.length, 1, texts.join('\n'))
      assert.match(texts[0]!, expected[i]!)
    }
  })

  it('report a missing replica instead of that no action is needed', () => {
    const degraded = { available_replicas: 2, unavailable_servers: ['nats-a'] }
    const over = [adopted({ state: 'settled', depth: 0 })]
    assert.deepEqual(
      warningsFor(node('b2:4151', { ...degraded, adopted: over }), node('b3:4151', degraded)),
      [
        'warning: Only two of three NATS servers hold the messages of b2 and b3. The next NATS failure stops publishing to replicated topics. Check that nats-a is running, that its disk works, and that it reaches the other servers.',
        'done: b1 is down. b2 has delivered all 120,431 adopted messages of its replicated topics.',
      ],
    )
    assert.deepEqual(warningsFor(node('b2:4151', { available_replicas: 3 })), [])
  })

  it('do not say that no action is needed while the node is missed otherwise', () => {
    const over = { adopted: [adopted({ state: 'settled', depth: 0 })] }
    const silent = [{ home: '17_b1again', from: 'b1:4151', bytes: 1, why: 'quiet', due_ms: 1 }]
    const absent = [{ node: 'b1:4151', state: 'dead' }]
    const gossiping = { ...node('b2:4151', over), gossip: { absent } } as unknown as NodeReport
    for (const one of [node('b2:4151', { ...over, silent }), gossiping]) {
      assert.equal(
        warningsFor(one).at(-1),
        'done: b1 is down. b2 has delivered all 120,431 adopted messages of its replicated topics.',
      )
    }
  })

  it('say that the messages of local topics are missing, and never that all is over', () => {
    const empty = [adopted({ state: 'settled', message_count: 0, depth: 0 })]
    const topics = [
      { topic_name: 'clicks', replicated: false },
      { topic_name: 'tail#ephemeral', replicated: false },
      { topic_name: 'invoices', replicated: true },
    ]
    const withTopics = (given: object) =>
      report('b2:4151', { replication: { ...HEALTHY, ...given }, topics })
    assert.deepEqual(warningsFor(withTopics({ adopted: empty })), [
      'notice: b1 is down. NATS held no backlog of its replicated topics. Local topics, such as clicks, are not replicated: any messages that it had in them are missing, unless it returns with its disk.',
    ])
    for (const why of ['quiet', 'due', 'stopped', 'no room']) {
      const silent = [{ home: '17_b1', from: 'b1:4151', bytes: MIB, why, due_ms: 1 }]
      assert.match(warningsFor(withTopics({ silent }))[0]!, /replicated messages.* such as clicks/)
    }
    // Only the absent node may have had a local topic.
    const [text] = warningsFor(node('b2:4151', { adopted: empty, replicated_topics: 'invoices' }))
    assert.match(text!, /^notice: .* Local topics are not replicated/)
    assert.doesNotMatch(warningsFor(node('b1:4151'), withTopics({ adopted: empty }))[0]!, /Local/)
  })

  it('say of a drained node only that it has left no messages', () => {
    const scope = { replicated_topics: 'invoices' }
    const stream = { home: '17_b1', from: 'b1:4151', bytes: MIB, drained: true }
    const empty = { message_count: 0, depth: 0, drained: true }
    for (const given of [
      { silent: [{ ...stream, why: 'stopped', due_ms: 9_000 }] },
      { silent: [{ ...stream, why: 'due', due_ms: 0 }] },
      { adopted: [adopted({ ...empty, state: 'reading', message_count: null, depth: null })] },
      { adopted: [adopted({ ...empty, state: 'settled' })] },
    ]) {
      const peers = [{ address: 'b1:4151', home: '17_b1' }]
      const other = node('b2:4151', { ...scope, ...given, peers })
      assert.deepEqual(warningsFor(other), ['done: b1 was drained, and has left no messages.'])
      assert.deepEqual(missedNodes([other.replication]), [])
      assert.deepEqual(warningsFor(node('b1:4151'), other), [], 'it has returned')
    }
    const [text] = warningsFor(node('b2:4151', { adopted: [adopted({ drained: true })] }))
    assert.match(text!, /120,431 of 120,431 are left/)
  })

  it('say that a replaced machine has left a backlog, and do not blame its connection', () => {
    const scope = { replicated_topics: 'invoices' }
    for (const why of ['stopped', 'quiet', 'due']) {
      const silent = [{ home: '17_b1', from: 'b1:4151', bytes: MIB, why, due_ms: 240_000 }]
      const [other, replaced] = ['b2', 'b1'].map((name) =>
        node(`${name}:4151`, { ...scope, silent }),
      )
      assert.deepEqual(warningsFor(replaced!, other!), [
        'warning: b1 is running, but has left an earlier backlog in NATS, as happens when its disk is replaced. A node adopts those replicated messages (1 MiB) in about 4 min.',
      ])
      // A node that does not wait for that stream itself is still its owner.
      assert.match(warningsFor(node('b1:4151'), other!)[0]!, /check its connection to NATS/)
    }
  })

  it('report a node that has returned after its stream was adopted', () => {
    const [text] = warningsFor(node('b1:4151'), node('b2:4151', { adopted: [adopted()] }))
    assert.match(text!, /^notice: b1 was unresponsive\. b2 has adopted/)
    const over = adopted({ state: 'settled', depth: 0 })
    assert.deepEqual(warningsFor(node('b1:4151'), node('b2:4151', { adopted: [over] })), [
      'done: b1 was unresponsive. b2 has delivered all 120,431 adopted messages of its replicated topics. If b1 kept running, it may have delivered the same messages.',
    ])
    const none = adopted({ state: 'settled', message_count: 0, depth: 0 })
    assert.doesNotMatch(
      warningsFor(node('b1:4151'), node('b2:4151', { adopted: [none] }))[0]!,
      /same/,
    )
  })

  it('combine the streams of a node that had adopted others', () => {
    const both = [adopted(), adopted({ home: '18_b0', message_count: 9, depth: 0 })]
    const texts = warningsFor(node('b2:4151', { adopted: both }))
    assert.equal(texts.length, 1)
    assert.match(texts[0]!, /120,431 of 120,440 are left/)
    // A completed adoption is not counted again.
    const earlier = adopted({ home: '16_b1', state: 'settled', depth: 0 })
    const [again] = warningsFor(node('b2:4151', { adopted: [adopted({ depth: 7 }), earlier] }))
    assert.match(again!, /7 of 120,431 are left/)
    // The adopter dies too.
    const own = { home: '17_b1', from: 'b1:4151', bytes: 40 * MIB, why: 'due' }
    const silent = [own, { ...own, home: '18_b0', bytes: 2 * MIB }]
    assert.deepEqual(warningsFor(node('b2:4151', { silent }), node('b3:4151', { silent })), [
      'warning: b1 is down. Another node is about to adopt its replicated messages (42 MiB). Restart b1, or wait for that.',
    ])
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

  it('explain why a dead or stopped node is not adopted', () => {
    const stream = { home: '17_b1', from: 'b1:4151', bytes: 40 * MIB }
    const full = node('b2:4151', { silent: [{ ...stream, why: 'no room' }] })
    const old = node('b3:4151', { silent: [{ ...stream, why: 'needs a newer tsq' }] })
    const [stuck] = warningsFor(full, old)
    assert.match(
      stuck!,
      /^error: b1 is down\. No other node can adopt its replicated messages \(40 MiB\): /,
    )
    assert.match(stuck!, /b2 has too little disk space, b3 needs a newer tsq\./)
    const [stopped] = warningsFor(
      node('b2:4151', { silent: [{ ...stream, why: 'stopped', due_ms: 240_000 }] }),
    )
    assert.match(
      stopped!,
      /^warning: b1 was stopped\. Its replicated messages \(40 MiB\) wait for it; .* in about 4 min\. Restart b1/,
    )
  })

  it('include ports if nodes share a host', () => {
    const [text] = warningsFor(node('a:4151', { state: 'no quorum' }), node('a:4161'))
    assert.match(text!, /on a:4151: /)
  })
})
