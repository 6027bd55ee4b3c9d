// The alert rules under contrib/prometheus.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { describe, it } from 'node:test'

import { doAll } from '@tsq/broker'
import { Metrics } from '@tsq/daemon'
import { commandMissing } from '@tsq/testing'

import { partitionMetrics } from '../../src/stats/metrics/partition-metrics.ts'
import { scheduleMetrics } from '../../src/stats/metrics/schedule-metrics.ts'
import { get, post } from '../support/http.ts'
import { replicationMetricsText } from '../support/replication.ts'
import { runNsqd } from '../support/nsqd.ts'

const FOLDER = path.resolve(import.meta.dirname, '../../../../../contrib/prometheus')
const RULES = 'tsq-nsqd.rules.yml'

/** Returns why the rules can't be tested here, or false when they must be. */
function promtoolMissing(): string | false {
  return commandMissing('promtool', 'apt-get install prometheus')
}

function promtool(...args: string[]): string {
  return execFileSync('promtool', args, { cwd: FOLDER, encoding: 'utf8' })
}

/** The metrics of a topic with two partitions, of which one has no leader, and of a schedule that is overdue and failing. */
function partitionMetricsText(): string {
  const part = { stats: () => ({ depth: 0 }), channels: new Map() }
  const lags = { ofPart: () => ({}) }
  const coordinator = {
    catalog: { get: () => ({ layout: { partitions: [{ shard: 0 }, { shard: 1 }] } }) },
    peers: { leaderOf: () => undefined, all: [], self: { id: 'a' } },
    backlogs: { get: () => undefined },
    shards: { led: new Map([[1, { find: () => part }]]), standbyOf: () => ({ lagMs: 0 }) },
    operations: { resizer: { progressOf: () => undefined } },
  }
  const broker = { list: () => [{ name: 'orders', router: {} }], clock: { wallMs: () => 1 } }
  const metrics = new Metrics()
  partitionMetrics(metrics, { broker, lags, replication: { coordinator } } as never)
  const current = {
    failing: [{ name: 'nightly', topic: 'orders' }],
    owned: () => [{ entry: { name: 'nightly', definition: { topic: 'orders' } }, nextMs: 0 }],
  }
  doAll(scheduleMetrics(metrics, { broker, schedules: { current } } as never)())
  return [...metrics.lines()].join('')
}

describe('the alert rules', () => {
  it('fire when they should, and not for a healthy node', { skip: promtoolMissing() }, () => {
    assert.match(promtool('check', 'rules', RULES), /SUCCESS: \d+ rules found/)
    assert.match(promtool('test', 'rules', 'tsq-nsqd.rules.test.yml'), /SUCCESS/)
  })

  it('use only metrics that /metrics has', async (t) => {
    const topics = [{ match: '*', max_attempts: 5 }]
    const nsqd = await runNsqd(t, { topics, gossipAddress: '127.0.0.1:0' })
    await post(nsqd, '/topic/create?topic=orders')
    await post(nsqd, '/channel/create?topic=orders&channel=billing')
    const text = (await get(nsqd, '/metrics')) + replicationMetricsText() + partitionMetricsText()
    const used = readFileSync(path.join(FOLDER, RULES), 'utf8').match(/\bnsqd_\w+/g) ?? []
    assert.ok(used.length > 10)
    for (const name of new Set(used)) assert.match(text, new RegExp(`^${name}[ {]`, 'm'))
  })
})
