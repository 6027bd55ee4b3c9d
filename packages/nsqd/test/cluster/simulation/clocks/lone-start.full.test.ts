// All nodes stop, and one serves alone before the others return. It cannot tell a long outage from a clock that is ahead.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { leaderOf, publishTo } from '../../support.ts'
import { TOPIC } from '../clients.ts'
import { SimulatedCluster } from '../cluster.ts'
import { record } from './scenario.ts'

const HOUR_MS = 3_600_000
/** Longer than a step of the time takes, and than the interval of the checks for expiry. */
const SETTLE_MS = 25_000
/** Fills segments, since idle channels and history lose whole ones. */
const PADDING = 'x'.repeat(5_000)
const OLD = [1, 2, 3, 4]
const NEW = [5, 6, 7, 8]

/** Publishes the old messages, and stops all nodes. */
async function afterOutage(times: Record<string, string>, channels: readonly string[]) {
  const cluster = await SimulatedCluster.start(SEED, 3, 0)
  const { timeline } = cluster
  await cluster.change({ kind: 'set', values: { partitions: 1, ...times } })
  for (const channel of channels)
    await cluster.change({ kind: 'create', channel: channel as ChannelName })
  const stopped = [...cluster.nodes]

  async function publish(ids: readonly number[]): Promise<void> {
    for (const id of ids)
      assert.ok(await publishTo(cluster, cluster.listening[0]!, { id, key: id, padding: PADDING }))
  }

  async function startNext(aheadHours: number): Promise<void> {
    const index = cluster.listening.length
    cluster.clocksAheadMs.set(index + 1, aheadHours * HOUR_MS)
    cluster.restart(stopped[index]!)
    assert.ok(await timeline.until(() => leaderOf(cluster) !== undefined, 60_000))
    await timeline.pass(SETTLE_MS)
  }

  async function consume(channel: string): Promise<number[]> {
    const arrivals = record(cluster, `${TOPIC} ${channel}`)
    await timeline.pass(5_000)
    return Array.from(arrivals.values(), ({ id }) => id).toSorted((a, b) => a - b)
  }

  await publish(OLD)
  await timeline.pass(6_000)
  for (const node of stopped) node.kill()
  return { cluster, publish, startNext, consume }
}

// An outage of three hours is staged by moving the right clocks ahead by that much.
for (const [name, hours] of Object.entries({
  'the first clock is ahead': [2, 0, 0],
  'the first clock was reset during a long outage': [-100, 3, 3],
  'the second clock is behind after a long outage': [3, 1, 3],
})) {
  test(`nothing expires early or is stored twice if ${name}`, async () => {
    const times = { ttl: '10m', dedupe_by: 'json:/id', dedupe_for: '10m', dedupe_count: '1000' }
    const { cluster, publish, startNext, consume } = await afterOutage(times, ['early', 'late'])
    await startNext(hours[0]!)
    assert.deepEqual(await consume('early'), OLD)
    await publish([...OLD, ...NEW])
    await startNext(hours[1]!)
    await publish([9])
    await startNext(hours[2]!)
    await cluster.timeline.wait(leaderOf(cluster)!.stop())
    await cluster.timeline.pass(5_000)
    // Only one is retried, since a retry would replace a message that was lost.
    await publish(NEW.slice(0, 1))
    const isFresh = (id: number): boolean => hours[2] === 0 || !OLD.includes(id)
    assert.deepEqual((await consume('late')).filter(isFresh), [...OLD, ...NEW, 9].filter(isFresh))
  })
}

for (const [setting, channels] of [
  ['ttl', []],
  ['ttl', ['idle']],
  ['retain_for', ['consumed']],
] as const) {
  test(`a node that stays alone deletes after one ${setting}, with channels [${channels.join()}]`, async () => {
    const { cluster, publish, startNext, consume } = await afterOutage(
      { [setting]: '2m' },
      channels,
    )
    const firstSequence = (): number => {
      const { log } = leaderOf(cluster)!.coordinator.shards.led.get(0)!.find(TOPIC)!
      const [oldest] = log.segmentsBelow(Infinity)
      return oldest?.firstSequence ?? Infinity
    }
    await startNext(1_000)
    if (setting === 'retain_for') await consume('consumed')
    await publish(NEW)
    await cluster.timeline.pass(SETTLE_MS)
    assert.equal(firstSequence(), 1)
    await cluster.timeline.pass(150_000)
    assert.ok(firstSequence() > OLD.length + NEW.length)
  })
}
