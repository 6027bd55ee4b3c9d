import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import type { ChannelName } from '@tsq/protocol'
import { Client, until } from '@tsq/testing'

import type { Nsqd } from '../../src/index.ts'
import { type ParsedMetric, parsePrometheus } from './prometheus-text.ts'
import { get, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

async function scrape(nsqd: Nsqd): Promise<Map<string, ParsedMetric>> {
  return parsePrometheus(await get(nsqd, '/metrics'))
}

function valueOf(
  metrics: ReadonlyMap<string, ParsedMetric>,
  name: string,
  labels: Record<string, string> = {},
): number | undefined {
  const wanted = Object.entries(labels)
  return metrics
    .get(name)
    ?.samples.find((sample) => wanted.every(([label, text]) => sample.labels.get(label) === text))
    ?.value
}

/** The topics that have their own series, in order. */
function topicsIn(metrics: ReadonlyMap<string, ParsedMetric>): (string | undefined)[] {
  return metrics.get('nsqd_topic_messages_total')!.samples.map(({ labels }) => labels.get('topic'))
}

describe('/metrics', () => {
  it('includes the metrics of a setting only if it is on', async (t) => {
    const nsqd = await runNsqd(t, {
      topics: [
        {
          match: 'on',
          retain_for: '1d',
          ttl: '10ms',
          dedupe_by: 'body',
          max_depth: 5,
          max_attempts: 5,
        },
        { match: 'ordered', order_by: 'json:/k' },
      ],
    })
    for (const topic of ['on', 'off']) {
      await post(nsqd, `/topic/create?topic=${topic}`)
      await post(nsqd, `/channel/create?topic=${topic}&channel=c`)
      for (const body of ['one', 'one', 'two']) await post(nsqd, `/pub?topic=${topic}`, body)
    }
    const on = nsqd.broker.find('on')!
    on.log.seal()
    await until('the messages have expired', () => {
      on.channels.get('c' as ChannelName)!.own.usage.passExpired()
      return on.channels.get('c' as ChannelName)!.stats().expiredCount === 2
    })
    const consumer = await Client.open(nsqd.tcpAddress)
    await post(nsqd, '/topic/create?topic=ordered')
    await post(nsqd, '/channel/create?topic=ordered&channel=c')
    await consumer.subscribe('ordered', 'c', 10)
    for (let i = 0; i < 3; i++) await post(nsqd, '/pub?topic=ordered', '{"k":7}')
    await consumer.take(1)
    const metrics = await scrape(nsqd)
    assert.equal(valueOf(metrics, 'nsqd_channel_held', { topic: 'ordered' }), 2)
    assert.equal(valueOf(metrics, 'nsqd_channel_held', { topic: 'off' }), undefined)
    const stats = await get(nsqd, '/stats?format=json&topic=ordered')
    assert.match(stats, /"depth":2,.*"held_count":2/)
    consumer.close()
    const shown = [
      'nsqd_topic_retained_bytes',
      'nsqd_topic_duplicates_total',
      'nsqd_topic_refused_total',
      'nsqd_channel_expired_total',
      'nsqd_channel_dead_total',
    ].map((name) => [
      valueOf(metrics, name, { topic: 'on' }),
      valueOf(metrics, name, { topic: 'off' }),
    ])
    const { diskBytes } = on.log
    assert.ok(diskBytes > 0)
    assert.deepEqual(shown, [
      [diskBytes, undefined],
      [1, undefined],
      [0, undefined],
      [2, 0],
      [0, 0],
    ])
  })

  it('reports the activity of topics, channels and clients', async (t) => {
    const nsqd = await runNsqd(t, { e2eLatencyPercentiles: [0.99] })
    const producer = await Client.open(nsqd.tcpAddress)
    for (const body of ['one', 'two', 'three']) await producer.publish('orders', body)
    const consumer = await Client.open(nsqd.tcpAddress)
    await consumer.subscribe('orders', 'billing', 2)
    const [first, second] = await consumer.take(2)
    consumer.finish(first!)
    consumer.send(`REQ ${second!.id} 60000\n`)
    await consumer.take(1)
    const metrics = await scrape(nsqd)
    const topic = { topic: 'orders' }
    assert.equal(valueOf(metrics, 'nsqd_topic_messages_total', topic), 3)
    assert.equal(valueOf(metrics, 'nsqd_topic_message_bytes_total', topic), 11)
    assert.equal(valueOf(metrics, 'nsqd_topic_segments', topic), 1)
    assert.ok(valueOf(metrics, 'nsqd_topic_disk_bytes', topic)! > 100)
    assert.ok(valueOf(metrics, 'nsqd_topic_tail_bytes', topic)! > 0)
    const channel = { topic: 'orders', channel: 'billing' }
    assert.equal(valueOf(metrics, 'nsqd_channel_messages_total', channel), 3)
    assert.equal(valueOf(metrics, 'nsqd_channel_in_flight', channel), 1)
    assert.equal(valueOf(metrics, 'nsqd_channel_deferred', channel), 1)
    assert.equal(valueOf(metrics, 'nsqd_channel_requeues_total', channel), 1)
    assert.equal(valueOf(metrics, 'nsqd_channel_finished_total', channel), 1)
    assert.equal(valueOf(metrics, 'nsqd_channel_clients', channel), 1)
    const latency = metrics.get('nsqd_channel_e2e_latency_seconds')!
    assert.equal(latency.samples.at(-1)!.name, 'nsqd_channel_e2e_latency_seconds_count')
    assert.equal(latency.samples.at(-1)!.value, 1)
    assert.equal(valueOf(metrics, 'nsqd_clients', { role: 'consumer' }), 1)
    assert.equal(valueOf(metrics, 'nsqd_clients', { role: 'producer' }), 1)
    assert.equal(valueOf(metrics, 'nsqd_healthy'), 1)
    assert.equal(valueOf(metrics, 'nsqd_log_commits_total'), 3)
    assert.equal(valueOf(metrics, 'nsqd_log_failures_total', { operation: 'write' }), 0)
    assert.ok(valueOf(metrics, 'nsqd_event_loop_busy_seconds_total')! > 0)
  })

  it('omits latencies unless percentiles are configured', async (t) => {
    const nsqd = await runNsqd(t)
    assert.ok(!(await scrape(nsqd)).has('nsqd_channel_e2e_latency_seconds'))
  })

  it('aggregates series beyond --metrics-max-series, with counters that never decrease', async (t) => {
    const nsqd = await runNsqd(t, { metricsMaxSeries: 2 })
    for (const name of ['a', 'b', 'c', 'd']) {
      await post(nsqd, `/pub?topic=${name}`, 'x')
      await post(nsqd, `/channel/create?topic=${name}&channel=ch`)
    }
    const first = await scrape(nsqd)
    assert.deepEqual(topicsIn(first), ['a', 'b', '(other)'])
    const other = { topic: '(other)' }
    assert.equal(valueOf(first, 'nsqd_topic_messages_total', other), 2)
    const otherChannel = { topic: '(other)', channel: '(other)' }
    assert.equal(valueOf(first, 'nsqd_channel_depth', otherChannel), 2)
    await post(nsqd, '/topic/delete?topic=c')
    await post(nsqd, '/topic/delete?topic=a')
    await post(nsqd, '/pub?topic=d', 'x')
    await post(nsqd, '/pub?topic=e', 'x')
    const second = await scrape(nsqd)
    assert.deepEqual(topicsIn(second), ['b', 'e', '(other)'])
    assert.equal(valueOf(second, 'nsqd_topic_messages_total', other), 3)
    assert.equal(valueOf(second, 'nsqd_topic_depth', other), 0)
  })

  it('reports the maximum age for aggregated series, and omits unknown values', async (t) => {
    const nsqd = await runNsqd(t, { metricsMaxSeries: 1 })
    for (const name of ['a', 'b', 'c']) {
      await post(nsqd, `/pub?topic=${name}`, 'x')
      await post(nsqd, `/channel/create?topic=${name}&channel=ch`)
    }
    const age = 'nsqd_channel_oldest_message_age_seconds'
    const [first, second] = [await scrape(nsqd), await scrape(nsqd)]
    const other = { topic: '(other)' }
    assert.ok(valueOf(second, age, other)! <= valueOf(second, age, { topic: 'a' })!)
    assert.ok(valueOf(second, age, other)! > valueOf(first, age, other)!)
    assert.equal(valueOf(first, 'nsqd_channel_drain_seconds', { topic: 'a' }), undefined)
    assert.ok(valueOf(first, 'nsqd_disk_free_bytes')! > 0)
  })

  it('reports the event loop delay', async (t) => {
    const nsqd = await runNsqd(t)
    await scrape(nsqd)
    const end = performance.now() + 150
    while (performance.now() < end);
    await until('the delay', async () => {
      const delays = (await scrape(nsqd)).get('nsqd_event_loop_delay_seconds')!
      const upTo100Ms = delays.samples.find(({ labels }) => labels.get('le') === '0.1')!
      return delays.samples.at(-1)!.value > upTo100Ms.value
    })
  })
})
