import assert from 'node:assert/strict'
import { test } from 'node:test'

import { loggedFindings } from '@tsq/admin'
import { SEED } from '@tsq/testing'

import { findingsOf } from '../../support/status.ts'
import { consume, FIRST_CHANNEL, Producer } from './clients.ts'
import { SimulatedCluster } from './cluster.ts'

test('a rolling restart under load leaves no error or warning in status', async () => {
  const cluster = await SimulatedCluster.start(SEED, 3, 1)
  const { timeline } = cluster
  await cluster.change({ kind: 'set', values: { partitions: 3, order_by: 'json:/key' } })
  consume(cluster, FIRST_CHANNEL)
  const producer = new Producer(cluster, 'a', false)
  const former = cluster.listening
  await timeline.pass(5_000)
  for (const node of former) {
    void node.stop().then(() => cluster.restart(node))
    assert.ok(
      await timeline.until(() => !node.isListening && cluster.listening.length === 3, 60_000),
    )
    await timeline.pass(10_000)
    const findings = findingsOf(cluster.listening)
    const lines = [...new Set([...former, ...cluster.listening])].flatMap(({ name, warnings }) =>
      warnings.lines.map((line) => ({ ...line, daemon: name })),
    )
    const all = [...findings, ...loggedFindings(lines, findings)]
    assert.deepEqual(
      all.filter(({ level }) => level === 'error' || level === 'warning'),
      [],
    )
  }
  producer.isSending = false
  assert.ok(await timeline.until(() => producer.isDone, 60_000))
})
