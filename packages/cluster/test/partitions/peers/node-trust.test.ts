import assert from 'node:assert/strict'
import { test } from 'node:test'

import { NodeTrust, probationOf } from '../../../src/partitions/peers/node-trust.ts'
import type { Status } from '../../../src/partitions/peers/status.ts'
import { nextMove, shouldHandOver, successors } from '../../../src/partitions/shards/placement.ts'

/** @param failures by address, how often this node has seen another fail. */
function node(
  id: string,
  failures: Record<string, number> = {},
  rest: Partial<Status> = {},
): Status {
  const probations = Object.entries(failures).map(
    ([address, count]) => [address, { failures: count, healthyMs: 5_000, leftMs: 1 }] as const,
  )
  const idle = { intervalMs: 1_000, catalog: 0, isMoving: false, shards: [] }
  const process = { upMs: 1e6, startedAt: 0, wallMs: 0, features: [] }
  return { id, address: id, ...process, isAvailable: true, ...idle, probations, ...rest }
}

const [A, B] = [node('a'), node('b')]
const RESTARTED = { ...A, id: 'a2' }
const STOPPING = { ...A, isAvailable: false }
const BUSY = { shards: [0, 1].map((shard) => ({ shard, term: 1, isServing: true })) }
const STANDBY = { standbys: [{ shard: 0, hasCaughtUp: true, lagMs: 0 }] }

// Each step lists the nodes that are heard for 10 s.
for (const [situation, steps, expected] of [
  ['is away for long', [[B], [B], [A, B]], 1],
  ['is away twice', [[B], [A, B], [B]], 2],
  [
    'crashes and returns at once',
    [
      [RESTARTED, B],
      [RESTARTED, B],
    ],
    1,
  ],
  ['has a failing disk', [[{ ...STOPPING, isFailing: true }, B]], 1],
  ['is restarted by an operator', [[STOPPING, B], [B], [RESTARTED, B]], 0],
  ['is lost and replaced', [[B], [{ ...RESTARTED, isNew: true }, B]], 0],
  ['falls silent with all others', [[], [A, B]], 0],
] as const) {
  test(`a node that ${situation} has ${expected} failures`, () => {
    let nowMs = 0
    const peers = { hearsItself: true, others: [A, B] }
    const trust = new NodeTrust({ now: () => nowMs }, peers)
    for (const heard of [[A, B], ...steps]) {
      peers.others = [...heard]
      for (let second = 0; second < 10; second++, nowMs += 1_000) {
        for (const status of heard) trust.heard(status)
        trust.tick()
      }
    }
    assert.deepEqual(
      trust.probations?.map(([address, { failures }]) => [address, failures]),
      expected === 0 ? undefined : [['a', expected]],
    )
  })
}

test('a node is on probation if all that were running have seen it fail', () => {
  const accuser = node('b', { a: 3 })
  const thirds = [node('c', { a: 2 }), node('c'), node('c', {}, { upMs: 1_000 })]
  assert.deepEqual(
    thirds.map((third) => probationOf(A, [A, accuser, third])?.failures),
    [2, undefined, 3],
  )
})

test('a node on probation gets no shard for balance', () => {
  assert.equal(nextMove(node('c', {}, BUSY), [A, node('b', {}, BUSY)]), A)
  assert.equal(nextMove(node('c', { a: 1 }, BUSY), [A, node('b', { a: 1 }, BUSY)]), undefined)
})

test('a node that keeps failing succeeds a leader only as the last node or the only standby', () => {
  const steady = node('b', { a: 2 }, BUSY)
  const clusters = [
    [A, steady],
    [A, { ...steady, isAvailable: false }],
    [{ ...A, ...STANDBY }, steady],
    [
      { ...A, ...STANDBY },
      { ...steady, ...STANDBY },
    ],
  ]
  assert.deepEqual(
    clusters.map((nodes) => successors([0], nodes).get(0)),
    ['b', 'a', 'a', 'b'],
  )
})

test('a node hands its shards over after a relapse, if two others are steady', () => {
  assert.ok(shouldHandOver(A, [node('b', { a: 2 }), node('c', { a: 2 })]))
  assert.ok(!shouldHandOver(A, [node('b', { a: 1 }), node('c', { a: 1 })]))
  assert.ok(!shouldHandOver(node('a', { b: 2 }), [node('b', { a: 2 }), node('c', { a: 2, b: 2 })]))
})
