import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { TOPIC } from './simulation/clients.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import type { SimulatedNode } from './simulation/node.ts'

const DAY_MS = 86_400_000
const CHANNEL = 'c' as ChannelName

/** Of the partition that the node leads, in Unix ms. */
function dueTimesOn({ broker }: SimulatedNode): number[] {
  const views = broker.find(TOPIC)?.parts.map((part) => part.channels.get(CHANNEL)?.view()) ?? []
  const found: number[] = []
  for (const view of views) {
    view?.window.forEachUnsettled((sequence) => {
      found.push(Math.round(view.window.deadlineOf(sequence) + view.dueTimes.offsetMs()))
    })
  }
  return found.toSorted((a, b) => a - b)
}

test('a leader keeps delays beyond its own limit and beyond 32 bits, and so does its successor', async () => {
  const cluster = await SimulatedCluster.start(SEED)
  const { timeline } = cluster
  await cluster.change({ kind: 'set', values: { partitions: 1 } })
  await cluster.change({ kind: 'create', channel: CHANNEL })
  const generous = cluster.add(undefined, undefined, { maxDeferTimeoutMs: 365 * DAY_MS })
  await timeline.until(() => generous.isListening, 10_000)
  const days = [90, 3, 60]
  const startMs = generous.clock.wallMs()
  await timeline.wait(
    new Promise<void>((resolve, reject) => {
      let left = days.length
      const connection = generous.connect({
        onOk: () => --left === 0 && resolve(),
        onClosed: () => left > 0 && reject(new Error('refused')),
      })
      for (const count of days) connection.send(`DPUB ${TOPIC} ${count * DAY_MS}\n`, '{}')
    }),
  )
  const leader = cluster.listening.find((node) => dueTimesOn(node).length > 0)!
  assert.notEqual(leader, generous)
  const dueTimes = dueTimesOn(leader)
  assert.deepEqual(
    dueTimes.map((dueMs) => Math.round((dueMs - startMs) / DAY_MS)),
    [3, 60, 90],
  )
  await timeline.pass(3_000)
  generous.kill()
  leader.kill()
  await timeline.pass(20_000)
  assert.deepEqual(cluster.listening.flatMap(dueTimesOn), dueTimes)
})
