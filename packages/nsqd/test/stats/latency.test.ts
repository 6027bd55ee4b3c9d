import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import type { StatsSnapshot } from '@tsq/admin/stats'
import { resolveOptions } from '@tsq/daemon'
import { Client, until } from '@tsq/testing'

import { nsqdOptions, nsqdRules } from '../../src/index.ts'
import { get } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const HELD_MS = 60

async function statsOf(nsqd: Parameters<typeof get>[0]): Promise<StatsSnapshot> {
  return JSON.parse(await get(nsqd, '/stats?format=json')) as StatsSnapshot
}

describe('end-to-end latency', () => {
  it('is the time from publish to FIN, redeliveries included, per channel and topic', async (t) => {
    const nsqd = await runNsqd(t, { e2eLatencyPercentiles: [1, 0.5] })
    const client = await Client.open(nsqd.tcpAddress)
    for (const body of ['a', 'b']) await client.publish('orders', body)
    await client.subscribe('orders', 'billing', 10)
    const [first, second] = await client.take(2)
    client.finish(first!)
    client.send(`REQ ${second!.id} 0\n`)
    const [again] = await client.take(1)
    await sleep(HELD_MS)
    client.finish(again!)
    await until('two FINs', async () => {
      const stats = await statsOf(nsqd)
      return stats.topics![0]!.e2e_processing_latency.count === 2
    })
    const topic = (await statsOf(nsqd)).topics![0]!
    assert.deepEqual(topic.channels[0]!.e2e_processing_latency, topic.e2e_processing_latency)
    const [highest, middle] = topic.e2e_processing_latency.percentiles!
    assert.equal(highest!.quantile, 1)
    assert.ok(highest!.value >= HELD_MS * 1e6 * 0.98, `${highest!.value} ns`)
    assert.ok(highest!.value < 10_000e6, `${highest!.value} ns`)
    assert.ok(middle!.value > 0 && middle!.value < highest!.value)
    const text = await get(nsqd, '/stats')
    assert.match(text, /\[orders {9}\] .* e2e%: \d+\.\dms, \d+\.\d[mu]s\n/)
  })

  it('reads 0 before the first FIN, and is null when not asked for', async (t) => {
    const configured = await runNsqd(t, { e2eLatencyPercentiles: [0.99] })
    configured.broker.topic('t' as never)
    assert.deepEqual((await statsOf(configured)).topics![0]!.e2e_processing_latency, {
      count: 0,
      percentiles: null,
    })
    configured.broker.find('t')!.channel('c' as never)
    assert.deepEqual((await statsOf(configured)).topics![0]!.e2e_processing_latency, {
      count: 0,
      percentiles: [{ quantile: 0.99, value: 0 }],
    })
    assert.match(await get(configured, '/stats'), /e2e%: 0\.0ns\n/)
    const unconfigured = await runNsqd(t)
    unconfigured.broker.topic('t' as never)
    assert.deepEqual((await statsOf(unconfigured)).topics![0]!.e2e_processing_latency, {
      count: 0,
      percentiles: null,
    })
    assert.match(await get(unconfigured, '/stats'), /e2e%: \n/)
  })

  it('takes its percentiles from repeated flags and commas, highest first', () => {
    const flag = '--e2e-processing-latency-percentile'
    const given = resolveOptions(nsqdOptions, {
      program: 'nsqd',
      argv: [`${flag}=0.5,0.99`, `${flag}=1.0`],
      rules: nsqdRules,
    })
    assert.equal(given.kind, 'options')
    if (given.kind === 'options')
      assert.deepEqual(given.values.e2eLatencyPercentiles, [1, 0.99, 0.5])
    const wrong = resolveOptions(nsqdOptions, {
      program: 'nsqd',
      argv: [`${flag}=1.5`],
      rules: nsqdRules,
    })
    assert.equal(wrong.kind, 'error')
    if (wrong.kind === 'error') {
      assert.equal(wrong.message, 'invalid E2E processing latency percentile: 1.5')
    }
  })
})
