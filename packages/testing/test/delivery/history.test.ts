import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  checkHistory,
  type ClientEvent,
  countViolations,
  describeViolations,
  sentSince,
  type DeliveryCheck,
} from '../../src/delivery/history.ts'

const NONE = { lost: 0, storedTwice: 0, outOfOrder: 0, overlapping: 0, unexpected: 0 }
const node = 'nsqd'

// The key of a message is the letter in its id.
const send = (id: string): ClientEvent => ({ type: 'sent', id, key: id[0]!, node })
const ack = (id: string): ClientEvent => ({ type: 'acknowledged', id, node })
const fail = (id: string): ClientEvent => ({ type: 'failed', id, node, reason: 'timeout' })
const finish = (id: string, channel = 'x'): ClientEvent => ({ type: 'finished', id, channel })

function deliver(id: string, channel = 'x', messageId = `id-${id}`): ClientEvent {
  return { type: 'delivered', id, channel, messageId, node }
}

function publish(...ids: string[]): ClientEvent[] {
  return ids.flatMap((id) => [send(id), ack(id)])
}

function consume(ids: string[], channel = 'x'): ClientEvent[] {
  return ids.flatMap((id) => [deliver(id, channel), finish(id, channel)])
}

function assertFinds(
  verdict: DeliveryCheck,
  counts: Partial<typeof NONE>,
  text: string[] = [],
): void {
  assert.deepEqual(countViolations(verdict), { ...NONE, ...counts })
  assert.deepEqual(describeViolations(verdict), text)
}

test('keys and channels are ordered independently', () => {
  const history = [
    ...publish('a1', 'b1', 'a2'),
    ...consume(['b1', 'a1', 'a2'], 'x'),
    ...consume(['a1', 'a2', 'b1'], 'y'),
  ]
  const verdict = checkHistory(history, ['x', 'y'])
  assertFinds(verdict, {})
  assert.equal(verdict.acknowledged, 3)
})

test('an acknowledged message that one channel misses is lost, and nothing else', () => {
  const history = [
    ...publish('a1', 'a2', 'a3'),
    ...consume(['a1', 'a2', 'a3'], 'x'),
    ...consume(['a1', 'a3'], 'y'),
  ]
  assertFinds(checkHistory(history, ['x', 'y']), { lost: 1 }, ['a2 was never delivered on y'])
})

test('a channel that received nothing has lost everything', () => {
  assertFinds(checkHistory(publish('a1'), ['x']), { lost: 1 }, ['a1 was never delivered on x'])
})

test('a failed publish may be delivered late or not at all', () => {
  const history = [send('a1'), fail('a1'), ...publish('a2'), ...consume(['a2'])]
  assertFinds(checkHistory(history, ['x']), {})
  assertFinds(checkHistory([...history, ...consume(['a1'])], ['x']), {})
})

test('a message may be delivered before its acknowledgement arrives', () => {
  const history = [send('a1'), ...consume(['a1']), ack('a1'), ...publish('a2'), ...consume(['a2'])]
  assertFinds(checkHistory(history, ['x']), {})
})

test('a retry that is stored once is no violation', () => {
  const verdict = checkHistory(
    [send('a1'), fail('a1'), ...publish('a1', 'a1'), deliver('a1')],
    ['x'],
  )
  assertFinds(verdict, {})
  assert.deepEqual([verdict.acknowledged, verdict.resent, verdict.failedPublishes], [1, 2, 1])
})

test('one id under two message ids is stored twice, on one channel or across channels', () => {
  const text = ['a1 was stored as 01 and 02']
  const first = [...publish('a1'), deliver('a1', 'x', '01')]
  assertFinds(checkHistory([...first, deliver('a1', 'x', '02')], ['x']), { storedTwice: 1 }, text)
  assertFinds(
    checkHistory([...first, deliver('a1', 'y', '02')], ['x', 'y']),
    { storedTwice: 1 },
    text,
  )
})

test('redeliveries are counted, and may arrive in any order', () => {
  const history = [...publish('a1', 'a2', 'a3'), ...consume(['a1', 'a2', 'a1', 'a3', 'a2'])]
  const verdict = checkHistory(history, ['x'])
  assertFinds(verdict, {})
  assert.equal(verdict.redelivered, 2)
})

test('every message that overtakes an earlier one of its key is out of order', () => {
  const history = [...publish('a1', 'a2', 'a3', 'a4'), ...consume(['a2', 'a3', 'a1', 'a4'])]
  assertFinds(checkHistory(history, ['x']), { outOfOrder: 2 }, [
    'a2 was delivered on x before a1 was delivered',
    'a3 was delivered on x before a1 was delivered',
  ])
})

test('a message is out of order while its predecessor is in flight on that channel', () => {
  const history = [
    ...publish('a1', 'a2'),
    ...consume(['a1', 'a2'], 'y'),
    deliver('a1'),
    deliver('a2'),
    finish('a1'),
  ]
  assertFinds(checkHistory(history, ['x', 'y']), { outOfOrder: 1 }, [
    'a2 was delivered on x before a1 was finished',
  ])
})

test('concurrent publishes have no order, even if one is retried later', () => {
  const history = [send('a1'), send('a2'), ack('a1'), ...publish('a2'), ...consume(['a2', 'a1'])]
  assertFinds(checkHistory(history, ['x']), {})
})

test('two handlers of a key may overlap after a fault, but not in a planned change', () => {
  const planned = (id: string, channel?: string) => ({ ...deliver(id, channel), isPlanned: true })
  const sent = publish('a1', 'a2', 'b1')
  const rest = [planned('b1'), finish('a1'), planned('a2')]
  assertFinds(checkHistory([...sent, planned('a1'), planned('a1', 'y'), ...rest], ['x']), {})
  assertFinds(
    checkHistory([...sent, deliver('a1'), planned('a1'), finish('a1'), ...rest], ['x']),
    {},
  )
  assertFinds(
    checkHistory([...sent, planned('a1'), planned('a1'), ...rest], ['x']),
    { overlapping: 2 },
    [
      'a1 was delivered on x while a1 was being handled',
      'a2 was delivered on x while a1 was being handled',
    ],
  )
})

test('a message that was never sent is unexpected', () => {
  assertFinds(checkHistory(consume(['a1']), ['x']), { unexpected: 1 }, [
    'a1 was delivered but never sent',
  ])
})

test('the end of a history can be checked without the messages sent before it', () => {
  const before = publish('a1', 'a2')
  const history = [...before, ...publish('a3', 'a4'), ...consume(['a2', 'a4', 'a3', 'a1'])]
  assertFinds(checkHistory(sentSince(history, before.length), ['x']), { outOfOrder: 1 }, [
    'a4 was delivered on x before a3 was delivered',
  ])
})
