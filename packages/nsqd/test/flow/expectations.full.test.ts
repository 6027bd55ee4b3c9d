import assert from 'node:assert/strict'
import { test } from 'node:test'

import { testAdvice } from '@tsq/admin/testing'
import type { ChannelName } from '@tsq/protocol'

import { findingsOf } from '../support/status.ts'
import { monitored } from './support.ts'

type Node = ReturnType<typeof monitored>

/** The codes of the findings that rule out "healthy". */
function wrong(...nodes: Node[]): string[] {
  return findingsOf(nodes)
    .filter(
      (one) => one.level !== 'notice' || one.isOngoing === true || one.unchecked !== undefined,
    )
    .map(({ code }) => code)
}

const BACKLOGS: Record<string, (broker: Node['broker']) => unknown> = {
  'no channel': (broker) => broker.topic('t'),
  'no consumer': (broker) => broker.channel('t', 'c'),
  'a busy consumer': (broker) => broker.consume('c', { readyCount: 1, msgTimeoutMs: 900_000 }),
  'a paused channel': (broker) => broker.t.setChannelPaused(broker.c, true),
  'a paused topic': (broker) => {
    broker.consume()
    broker.t.setPaused(true)
  },
}

for (const [what, stage] of Object.entries(BACKLOGS)) {
  test(`a growing backlog with ${what} is judged by alert_after, and is not healthy without`, () => {
    const node = monitored()
    stage(node.broker)
    node.pass(330, () => node.broker.pub('m'))
    assert.deepEqual(wrong(node), ['FALLING_BEHIND'])
    node.broker.t.changeSettings({ alert_after: '7m' })
    node.pass(80)
    assert.deepEqual(wrong(node), [])
    node.pass(20)
    assert.equal(wrong(node)[0], 'BACKLOG_OVERDUE')
    node.broker.t.changeSettings({ alert_after: 'never' })
    assert.deepEqual(wrong(node), [])
  })
}

test('a backlog that grows in batches is not healthy, until its consumer catches up', () => {
  const node = monitored({ rate: 0.1 })
  const consumer = node.broker.consume()
  for (let i = 0; i < 7; i++) {
    node.broker.mpub(Array.from({ length: 100 }, () => 'm'))
    node.pass(240, () => consumer.finishAll())
  }
  assert.deepEqual(wrong(node), ['FALLING_BEHIND'])
  node.broker.t.changeSettings({ rate: 10 })
  node.pass(30, () => consumer.finishAll())
  assert.deepEqual(wrong(node), [])
})

test('a delayed message waits from its due time', () => {
  const node = monitored({ alert_after: '1m' })
  node.broker.channel('t', 'c')
  node.broker.dpub('m', 600_000)
  node.pass(650)
  assert.equal(node.status(), '')
  node.pass(15)
  assert.deepEqual(wrong(node), ['BACKLOG_OVERDUE'])
})

test("messages that do not match a channel's filter do not wait in it", () => {
  const node = monitored()
  node.broker.channel('t', 'c')
  node.broker.t.changeSettings({ filter: 'json:/type in mine' }, 'c' as ChannelName)
  node.pass(330, () => node.broker.pub('{"type":"other"}'))
  node.broker.pub('{"type":"mine"}')
  assert.deepEqual(wrong(node), [])
  node.broker.t.changeSettings({ alert_after: '1m' })
  node.pass(50)
  assert.deepEqual(wrong(node), [])
  node.pass(20)
  assert.deepEqual(wrong(node), ['BACKLOG_OVERDUE'])
})

test('a duration does not excuse consumers that fail, but never does', () => {
  const node = monitored({ alert_after: '1d' })
  node.broker.consume('c', { msgTimeoutMs: 7_000 })
  node.broker.pub('m')
  node.pass(80)
  assert.deepEqual(wrong(node), ['DELIVERY_STALLED'])
  node.broker.t.changeSettings({ alert_after: 'never' })
  assert.equal(node.status(), '')
})

test("one node's duration does not excuse a node that lacks it", () => {
  const [a, b] = [monitored({ alert_after: '1d' }), monitored({}, 'b')]
  for (const { broker, pass } of [a, b]) {
    broker.channel('t', 'c')
    pass(330, () => broker.pub('m'))
  }
  assert.match(a.status(b), /FALLING_BEHIND .* grown on b for/)
})

for (const [id, settings] of [
  ['FALLING_BEHIND.expect', {}],
  ['BACKLOG_OVERDUE.consumers', { alert_after: '1m' }],
] as const) {
  testAdvice(id, async (follow) => {
    const node = monitored(settings)
    node.broker.channel('t', 'c')
    node.pass(330, () => node.broker.pub('m'))
    await follow(
      () => findingsOf([node]),
      ({ commands }) => {
        assert.deepEqual(commands, ['channel set t c alert_after=<duration>'])
        node.broker.t.changeSettings({ alert_after: '1h' }, 'c' as ChannelName)
      },
    )
  })
}

/** A node on which a message of channel c has just become a dead letter. */
function withDeadLetter(settings: object): Node {
  const node = monitored({ max_attempts: 1, ...settings })
  const consumer = node.broker.consume()
  node.broker.pub('m')
  consumer.requeue(consumer.newest, 0)
  node.pass(1)
  return node
}

test("dead letters follow their channel's alert_after, unless that is never", () => {
  const node = withDeadLetter({})
  node.pass(120)
  assert.deepEqual(wrong(node), [])
  for (const [value, expected] of [
    ['1m', ['BACKLOG_OVERDUE']],
    ['1h', []],
    ['never', []],
    ['1m', ['BACKLOG_OVERDUE']],
    [null, []],
  ] as const) {
    node.broker.t.changeSettings({ alert_after: value }, 'c' as ChannelName)
    node.pass(10)
    assert.deepEqual(wrong(node), expected, String(value))
    assert.match(node.status(), /DEAD_LETTERS/)
  }
})

testAdvice('BACKLOG_OVERDUE.dead', async (follow) => {
  const node = withDeadLetter({ alert_after: '1m' })
  node.pass(40)
  assert.deepEqual(wrong(node), [])
  node.pass(40)
  assert.match(node.status(), /t\.c\.dead has had a dead letter waiting/)
  await follow(
    () => findingsOf([node]),
    ({ commands }) => {
      assert.equal(commands.at(-1), 'channel set t.c.dead kept alert_after=<duration>')
      node.broker.topic('t.c.dead').changeSettings({ alert_after: '1h' }, 'kept' as ChannelName)
    },
  )
})

for (const settings of [{}, { alert_after: '5m' }]) {
  test(`a nightly channel, a canary, ephemeral readers and a rolling deploy are always healthy, with ${JSON.stringify(settings)}`, () => {
    const nodes = ['a', 'b', 'c'].map((name) => monitored(settings, name))
    const { broker: first } = nodes[0]!
    for (const { broker } of nodes) {
      broker.channel('t', 'nightly')
      broker.t.changeSettings({ alert_after: '26h' }, 'nightly' as ChannelName)
    }
    const canary = first.consume('canary')
    first.t.changeSettings({ alert_after: 'never' }, 'canary' as ChannelName)
    const reader = first.consume('tail#ephemeral', { readyCount: 1 })
    const working = new Map(nodes.map((node) => [node, node.broker.consume()]))
    const run = (seconds: number): void => {
      for (let i = 0; i < seconds; i += 5) {
        for (const node of nodes) {
          node.broker.pub('1', '2')
          working.get(node)?.finishAll()
          node.pass(5)
        }
        canary.finishAll()
        reader.finish(reader.newest)
        assert.deepEqual(wrong(...nodes), [])
      }
    }
    run(120)
    for (const node of nodes) {
      // The old consumer stops with prefetched messages, and the new one finds the node at its next poll.
      node.broker.mpub(Array.from({ length: 90 }, () => 'm'))
      working.get(node)!.leave()
      working.delete(node)
      run(75)
      working.set(node, node.broker.consume())
      run(20)
    }
    for (const { broker, pass } of nodes) {
      const batch = broker.consume('nightly', { readyCount: 0 })
      assert.deepEqual(wrong(...nodes), [])
      batch.setReady(2_500)
      pass(2, () => batch.finishAll())
      batch.leave()
    }
    run(60)
  })
}

test('a publish that is refused every few minutes is ongoing, until that ends', () => {
  const node = monitored()
  node.broker.topic('t')
  for (let i = 0; i < 5; i++) {
    assert.deepEqual(wrong(node), [])
    node.flow.refusals.rejected('t', 'invalid', 'MSG_TOO_BIG')
    node.pass(120)
  }
  assert.deepEqual(wrong(node), ['PUBLISHES_REFUSED'])
  node.pass(240)
  assert.deepEqual(wrong(node), [])
})
