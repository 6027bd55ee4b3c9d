import assert from 'node:assert/strict'
import { test } from 'node:test'

import { flowFindings } from '../../src/findings/flow/index.ts'
import { queueFindings } from '../../src/findings/queues.ts'
import { report } from './support.ts'

const findingsOf = (...stats: object[]) =>
  flowFindings(
    stats.map((one, i) => report(`n${i}`, one)),
    [],
  )
const refusing = (reason: string, firstMs = 0, topic = 't') => ({
  topic_name: topic,
  refusals: [{ reason, count: 1, first_age_ms: firstMs }],
})
const levelOf = (flow: object) => findingsOf({ flow: [flow] })[0]!.level

test('nodes that keep no history are not checked', () => {
  const [finding, ...others] = findingsOf({ flow: undefined }, { flow: [] }, { flow: undefined })
  assert.deepEqual([finding!.code, finding!.level, others], ['NOT_CHECKED', 'notice', []])
  assert.match(finding!.cause, / on n0 and n2\./)
})

test('the refusals of a restart or a failover are a notice, and those of an outage an error', () => {
  assert.equal(levelOf(refusing('stopping', 100_000)), 'notice')
  assert.equal(levelOf(refusing('replication', 8_000)), 'notice')
  assert.equal(levelOf(refusing('replication', 16_000)), 'error')
})

test('reasons of a later release are shown', () => {
  assert.equal(levelOf(refusing('constructor')), 'error')
  assert.equal(levelOf({ topic_name: 't', stalls: [{ reason: 'constructor' }] }), 'notice')
})

test('many notices are summed up, and do not displace an error', () => {
  const notices = Array.from({ length: 20 }, (_, i) => refusing('invalid', 0, `t${i}`))
  const findings = findingsOf({ flow: [...notices, refusing('max_depth')] })
  assert.match(findings[12]!.cause, /^8 more findings .* for t12, /)
  assert.deepEqual(
    findings.slice(13).map(({ level }) => level),
    ['error'],
  )
})

test('a pointer that several partitions have fixed changes with the count', () => {
  for (const [setting, expected] of [
    ['order_by', /partitions=1 order_by=json:.K$/],
    ['dedupe_by', /partitions=1 dedupe_by=json:.K$/],
    ['fair_by', /tsq topic set t fair_by=json:.K$/],
  ] as const) {
    const [finding] = findingsOf({
      topics: [
        {
          topic_name: 't',
          partitions: [0, 1].map((partition) => ({ partition, leader: 'n0', depth: 0 })),
        },
      ],
      flow: [{ topic_name: 't', unmatched_pointers: [{ setting, near_match: 'json:/K' }] }],
    })
    assert.match(finding!.next, expected)
  }
})

const nextOf = (flow: object, node: object = {}) =>
  findingsOf({ node, flow: [{ topic_name: 't', ...flow }] })[0]!.next
const queue = (name: string, channel: string, depth: number) => ({
  name,
  paused: false,
  channels: [{ name: channel, paused: false, depth, consumers: 0 }],
})

test('a stall on a full disk points to the dead letters, if some wait for room', () => {
  for (const reason of ['retrying', 'unknown']) {
    const flow = { stalls: [{ channel: 'c', reason }] }
    const waiting = { stalls: [{ channel: 'c', reason, unstored: 1 }] }
    assert.match(nextOf(waiting, { disk_full: true }), /tsq dead return t c/)
    assert.doesNotMatch(nextOf(flow, { disk_full: true }), /tsq dead/)
  }
})

test('a busy key on a node that cannot write points to the disk first', () => {
  const flow = { stalls: [{ channel: 'c', reason: 'busy_key' }] }
  assert.match(nextOf(flow, { disk_error_code: 'EACCES' }), /^That node cannot write/)
  for (const node of [{}, { disk_error_code: 'ENOSPC', disk_full: true }])
    assert.match(nextOf(flow, node), /^If that takes too long/)
})

test('a channel without consumers points to its dead letters, if some wait for room', () => {
  for (const [unstored, expected] of [
    [undefined, /^Start a consumer/],
    [1, /^The disk is full.*tsq dead return t c/],
  ] as const) {
    const flow = [{ topic_name: 't', stalls: [{ channel: 'c', reason: 'no_consumer', unstored }] }]
    const findings = queueFindings(
      [queue('t', 'c', 5), queue('t.c.dead', 'kept', 1)],
      { topicOf: (topic, channel) => `${topic}.${channel}.dead`, channel: 'kept' },
      [report('n', { node: { disk_full: true }, flow })],
    )
    assert.match(findings.find(({ code }) => code === 'NO_CONSUMER')!.next, expected)
  }
})

test('dead letters that were dropped on request are no finding', () => {
  const discards = [{ channel: 'kept', reason: 'dropped' }]
  assert.deepEqual(findingsOf({ flow: [{ topic_name: 't.c.dead', discards }] }), [])
})

const DEAD = { topicOf: () => undefined, channel: 'kept' }
const unconsumed = (ms: number, topic = 't') =>
  report('n', {
    flow: [
      {
        topic_name: topic,
        stalls: [{ channel: 'c', reason: 'no_consumer', count: 1, stalled_ms: ms }],
      },
    ],
  })

test('a channel without consumers says for how long, and is an error only beyond a given limit', () => {
  const nodes = [unconsumed(3 * 86_400_000), unconsumed(20_000)]
  const findingAt = (limitMs?: number) =>
    queueFindings([queue('t', 'c', 5)], DEAD, nodes, limitMs)[0]!
  assert.match(
    findingAt().cause,
    /5 messages and no consumer; its backlog has not moved for 3 days$/,
  )
  assert.deepEqual(
    [undefined, 4 * 86_400_000, 300_000].map((limitMs) => findingAt(limitMs).level),
    ['notice', 'notice', 'error'],
  )
})

test('deeper channels that have just lost their consumers do not hide one beyond the limit', () => {
  const deeper = Array.from({ length: 20 }, (_, i) => queue(`deep${i}`, 'c', 100))
  const findings = queueFindings(
    [...deeper, queue('t', 'c', 1)],
    DEAD,
    [unconsumed(60_000)],
    60_000,
  )
  const errors = findings.filter(({ level }) => level === 'error')
  assert.deepEqual(
    errors.map(({ link }) => link),
    ['/topics/t/c'],
  )
})

test('the advice for a refusal follows its code, and not its text', () => {
  for (const [reason, error, expected] of [
    ['disk', 'ENOSPC', /To make room/],
    ['disk', 'EIO', /repair/],
    ['unauthorized', 'E_AUTH_FAILED', /auth server/],
    ['unauthorized', 'E_UNAUTHORIZED', /permissions/],
  ] as const) {
    assert.match(nextOf({ refusals: [{ reason, error: 'ENOSPC', code: error }] }), expected)
  }
})

test('the drops of an ephemeral queue name the flag that limits it', () => {
  assert.match(
    nextOf({ discards: [{ channel: 'c#ephemeral', reason: 'dropped', cause: 'limit' }] }),
    /--mem-queue-size/,
  )
  assert.doesNotMatch(
    nextOf({ discards: [{ channel: 'c', reason: 'dropped', cause: 'limit' }] }),
    /--mem-queue-size/,
  )
})
