import assert from 'node:assert/strict'
import { test } from 'node:test'

import { differenceFindings } from '../../src/findings/differences.ts'
import { partitionsOf, topicFindings } from '../../src/findings/topics.ts'
import { report } from './support.ts'

/** One node for each argument; `undefined` for a node without the topic. */
function nodes(...reports: (object | undefined)[]) {
  return reports.map((fields, i) =>
    report(`n${i}:4151`, {
      topics: fields === undefined ? [] : [{ topic_name: 'orders', ...fields }],
    }),
  )
}

const set = (fingerprint: string) => ({ settings_fingerprint: fingerprint })
const texts = (findings: readonly { cause: string }[]) => findings.map(({ cause }) => cause)

test('nodes that agree on settings, or lack the topic, cause no warning', () => {
  assert.deepEqual(differenceFindings(nodes(set('a'), set('a'), undefined)), [])
  assert.deepEqual(differenceFindings(nodes({}, {})), [])
})

test('the nodes without settings, or with the less common ones, are named', () => {
  assert.deepEqual(texts(differenceFindings(nodes(set('a'), {}, {}, {}, {}))), [
    'topic orders has settings on some nodes, but none on n1:4151, n2:4151, n3:4151 and 1 more',
  ])
  assert.deepEqual(texts(differenceFindings(nodes(set('b'), set('a'), set('a')))), [
    'topic orders has different settings on n0:4151',
  ])
})

test('partitions show what their leaders report, and one without a leader is an error', () => {
  const orphan = { partition: 1, leader: null }
  const cluster = nodes(
    { partitions: [{ partition: 0, leader: 'n1:4151' }, orphan] },
    { partitions: [{ partition: 0, leader: 'n1:4151', depth: 7, oldest_ms: 900 }, orphan] },
  )
  assert.deepEqual(
    partitionsOf(cluster, 'orders').map(({ leader, depth, oldestMs }) => [leader, depth, oldestMs]),
    [
      ['n1:4151', 7, 900],
      [null, null, null],
    ],
  )
  assert.deepEqual(texts(topicFindings(cluster)), [
    'partition 1 of orders has no leader: it takes no publishes and delivers nothing',
  ])
})

const leaderless = (known = {}) => ({
  partitions: [{ partition: 0, leader: null, stale: true, ...known }],
})

test('a partition without a leader shows the most recent of the last known backlogs', () => {
  const cluster = nodes(
    leaderless({ last_known_depth: 9, last_known_age_ms: 4_000 }),
    leaderless({ last_known_depth: 5, last_known_age_ms: 9_000 }),
    leaderless(),
  )
  assert.deepEqual(partitionsOf(cluster, 'orders')[0]!.lastKnown, { depth: 9, ageMs: 4_000 })
  assert.match(texts(topicFindings(cluster)).join(), /last known backlog of 9, which is stale/)
})

test('the topics of a leader that has failed share one finding', () => {
  const topics = Array.from({ length: 300 }, (_, i) => ({ topic_name: `t${i}`, ...leaderless() }))
  assert.deepEqual(texts(topicFindings([report('a:4151', { topics })])), [
    'there is no leader for topics t0, t1, t10, t100, t101 and 295 more: no publishes are taken, and nothing is delivered',
  ])
})

const unseen = (ms: number) => leaderless({ last_known_depth: 0, last_known_age_ms: ms })

test('a node that has long heard nothing of a leader that others know is stalled', () => {
  const led = { partitions: [{ partition: 0, leader: 'n0:4151', depth: 0 }] }
  assert.deepEqual(topicFindings(nodes(led, unseen(1_000))), [])
  assert.deepEqual(texts(topicFindings(nodes(led, unseen(9_000)))), [
    'topic orders has been stalled on n1:4151 for 9 s: it does not hear from the leader n0:4151',
  ])
})

function findingsFor(history: boolean, ids: boolean) {
  const topic = { topic_name: 'payments', deleted_early: { until_ms: 1_000, history, ids } }
  return topicFindings([report('a:4151', { topics: [topic] }), report('b:4151')])
}

test('history and ids that a full disk has deleted are reported with their topic', () => {
  const [both, ...others] = findingsFor(true, true)
  assert.deepEqual([both?.code, both?.level, others], ['DELETED_EARLY', 'warning', []])
  assert.match(both!.cause, /on a:4151 has .* payments up to 1970-.*retain_for.*dedupe_for/)
  const [history] = findingsFor(true, false)
  assert.equal(history?.level, 'notice')
  assert.doesNotMatch(history.cause + history.next, /dedupe_for/)
})

test('an early deletion names the node only if the log cannot have moved since', () => {
  const deleted = { deleted_early: { until_ms: 0, history: true, ids: false } }
  const causeOf = (fields: object) =>
    topicFindings(nodes({ ...deleted, ...fields })).find(({ code }) => code === 'DELETED_EARLY')!
      .cause
  assert.match(causeOf({}), /^a full disk on n0:4151 has deleted/)
  assert.match(causeOf({ partitions: [] }), /^a full disk has deleted/)
})
