import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { finding } from '@tsq/admin'
import { testAdvice } from '@tsq/admin/testing'

import type { Lag } from '../../src/api.ts'
import { ClusterState } from '../../src/sampler/cluster-state.ts'
import { NodeTopics } from '../../src/sampler/node-topics.ts'
import { topicDetail } from '../../src/sampler/views.ts'
import { versionFindings, warnings, warningsOf } from '../../src/sampler/warnings.ts'

const SAMPLE_MS = 5_000

interface Channel {
  readonly depth: number
  readonly published: number
  readonly timedOut?: number
  readonly clients?: number
  readonly oldestMs?: number | null
  /** Its dead letters; by default there is no dead-letter topic. */
  readonly dead?: number
}

function drain(i: number): Channel {
  return { depth: 1_000 - i * 10, published: 0, oldestMs: 7_000 }
}

function stuck(timedOut: number): Channel {
  return { depth: 5, published: 5, timedOut }
}

/** One node with a topic `orders` and its channel `billing`. */
class Watched {
  readonly state = new ClusterState()
  readonly #node = new NodeTopics(this.state)
  sampledAt = 0

  sample(channel: Channel): void {
    const { depth, published, timedOut = 0, clients = 1, oldestMs, dead } = channel
    const counts = { backend_depth: 0, message_count: published, paused: false }
    const billing = {
      ...counts,
      channel_name: 'billing',
      depth,
      in_flight_count: 0,
      deferred_count: 0,
      requeue_count: 0,
      timeout_count: timedOut,
      client_count: clients,
      ...(oldestMs === undefined ? {} : { lag: { oldest_ms: oldestMs } }),
    }
    const orders = { ...counts, topic_name: 'orders', depth: 0, channels: [billing] }
    this.sampledAt += SAMPLE_MS
    this.state.beginRound(false)
    const kept = { ...billing, channel_name: 'kept', depth: dead, client_count: 0 }
    const deadTopic = { ...orders, topic_name: 'orders.billing.dead', channels: [kept] }
    const topics = dead === undefined ? [orders] : [orders, deadTopic]
    this.#node.take({ start_time: 1, topics }, this.sampledAt)
    this.state.endRound(this.sampledAt, 1)
  }

  get warnings(): string[] {
    return warnings({ state: this.state, nodes: [], problems: [] }).map(({ text }) => text)
  }

  get lags(): Lag[] {
    const detail = topicDetail(
      { state: this.state, sampledAt: 0, nodes: [], problems: [] },
      'orders',
    )!
    return [detail.topic, ...detail.channels].map(({ lag }) => lag)
  }
}

void suite('lag', () => {
  void test('is the age that nsqd reports, and the time to drain at the current rate', () => {
    const watched = new Watched()
    watched.sample(drain(0))
    const unknown = { oldest_ms: 7_000, depth_per_second: null, drains_in_ms: null }
    assert.deepEqual(watched.lags, [unknown, unknown])
    for (let i = 1; i <= 20; i++) watched.sample(drain(i))
    const lag = { oldest_ms: 7_000, depth_per_second: -2, drains_in_ms: 400_000 }
    assert.deepEqual(watched.lags, [lag, lag])
  })

  void test("has a rate but no age for NSQ's nsqd", () => {
    const watched = new Watched()
    for (let i = 0; i < 20; i++) watched.sample({ depth: i * 5, published: i * 5 })
    const lag = { oldest_ms: null, depth_per_second: 1, drains_in_ms: null }
    assert.deepEqual(watched.lags, [lag, lag])
  })

  void test('is zero for an empty queue', () => {
    const watched = new Watched()
    watched.sample({ depth: 0, published: 9, oldestMs: 0 })
    assert.deepEqual(watched.lags[0], { oldest_ms: 0, depth_per_second: 0, drains_in_ms: 0 })
  })
})

void suite('the overview warns', () => {
  void test('of dead letters, with a link to them', () => {
    const watched = new Watched()
    watched.sample({ depth: 0, published: 9, dead: 1_200 })
    const { state } = watched
    assert.deepEqual(warnings({ state, nodes: [], problems: [] }), [
      {
        level: 'warning',
        notice: true,
        text: 'channel billing of orders has 1,200 dead letters',
        next: 'To see why: tsq dead list orders billing',
        link: '/topics/orders/billing?view=dead',
      },
    ])
    watched.sample({ depth: 0, published: 9, dead: 0 })
    assert.deepEqual(watched.warnings, [])
  })

  void test('of consumers that are connected and finish nothing', () => {
    const watched = new Watched()
    for (const timedOut of [0, 3, 3, 3]) watched.sample(stuck(timedOut))
    assert.deepEqual(watched.warnings, [], 'a single timeout may be one slow message')
    watched.sample(stuck(6))
    const text = 'consumers of channel billing of orders finish nothing: their messages time out'
    assert.deepEqual(watched.warnings, [text])
    watched.sample({ ...stuck(6), depth: 4 })
    assert.deepEqual(watched.warnings, [], 'one was finished')
  })

  void test('of a channel that falls behind steadily, not of a burst', () => {
    const watched = new Watched()
    const grow = (i: number): void => watched.sample({ depth: i * 100, published: i * 100 })
    for (let i = 0; i < 60; i++) grow(i)
    assert.deepEqual(watched.warnings, [])
    for (let i = 60; i < 80; i++) grow(i)
    const [text] = watched.warnings
    assert.match(
      String(text),
      /^channel billing of orders is falling behind: 7,900 messages waiting, growing for 6 minutes$/,
    )
    for (let i = 0; i < 24; i++) watched.sample({ depth: 7_900, published: 7_900 + i })
    assert.deepEqual(watched.warnings, [])
  })
})

void test('an error comes first however many notices precede it, and the rest are counted', () => {
  const notice = finding('OLDER_VERSION', { cause: 'old', advice: 'upgrade' })
  const error = finding('NO_NODES', { cause: 'none', advice: 'start' })
  const texts = warningsOf([...Array.from({ length: 60 }, () => notice), error]).map(
    ({ text }) => text,
  )
  assert.deepEqual([texts[0], texts.at(-1)], ['none', '11 more findings are not shown'])
})

testAdvice('OLDER_VERSION.upgrade', async (follow) => {
  const info = { version: '1.2.0', out_of_date: true }
  await follow(
    () => versionFindings({ nodes: [{ address: 'a:4151', info }] } as never),
    () => (info.out_of_date = false),
  )
})

void test('a channel that falls behind comes before other findings of its level', () => {
  const trivia = finding('OLDER_VERSION', { cause: 'old', advice: 'upgrade' })
  const behind = { ...trivia, code: 'FALLING_BEHIND', cause: 'behind' } as const
  assert.deepEqual(
    warningsOf([trivia, behind]).map(({ text }) => text),
    ['behind', 'old'],
  )
})
