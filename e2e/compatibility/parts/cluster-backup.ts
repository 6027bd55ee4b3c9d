// The backup of a cluster, and a restore of it that a kill has interrupted.

import assert from 'node:assert/strict'

import type { DaemonProcess, NatsCluster } from '@tsq/testing'

import { streamsContain } from '../nats-streams.ts'
import { createPartitioned, untilLeading } from '../partitions.ts'
import {
  channelStats,
  deferredBodies,
  drain,
  getJson,
  handle,
  killBeforeWriting,
  post,
  range,
  setSettings,
  spawnTsq,
  TEN_YEARS_MS,
  tsq,
  untilKilled,
} from '../scenario.ts'
import { assertSchedules, setSchedules } from './schedules.ts'

const SETTINGS = { partitions: 2, order_by: 'key', max_attempts: 1 }
/** The first is only in the backup. The second has one of its partitions restored. */
const TOPICS = ['saved', 'halfway']
/** Each partition has some. */
const KEYS = ['ann', 'bob', 'cem', 'dan']
const DEAD_ID = 1

export const natsFlag = (nats: NatsCluster): string => `--replicate-to=${nats.urls.join(',')}`

const keyOf = (id: number): string => KEYS[id % KEYS.length]!
const bodyOf = (id: number): string => JSON.stringify({ id })

export async function publishKeyed(
  nsqd: DaemonProcess,
  topic: string,
  ids: readonly number[],
): Promise<void> {
  for (const id of ids) await post(nsqd, `/pub?topic=${topic}&key=${keyOf(id)}`, bodyOf(id))
}

const byKey = (texts: string[]): string[][] =>
  KEYS.map((key) => texts.filter((text) => text.startsWith(key)))

/** Each once, and each key in order. */
export async function assertKeyed(
  nsqd: DaemonProcess,
  topic: string,
  ids: readonly number[],
): Promise<void> {
  const received = await drain(nsqd, topic, 'billing', ids.length)
  assert.deepEqual(byKey(received), byKey(ids.map((id) => keyOf(id) + bodyOf(id))), topic)
}

/** @param nsqd the only node of `nats`. */
export async function writeBackup(
  release: string,
  nsqd: DaemonProcess,
  nats: NatsCluster,
  file: string,
): Promise<void> {
  for (const topic of TOPICS) {
    await createPartitioned(nsqd, topic, SETTINGS)
    await publishKeyed(nsqd, topic, range(0, 4))
    await handle(nsqd, topic, 4, (message, id) => {
      if (id === DEAD_ID) message.requeue(0, { backoff: false })
    })
    await publishKeyed(nsqd, topic, range(4, 12))
    await post(nsqd, `/pub?topic=${topic}&key=eve&defer=${TEN_YEARS_MS}`, 'deferred')
    await post(nsqd, `/channel/pause?topic=${topic}&channel=billing`)
  }
  await post(nsqd, '/topic/create?topic=unpartitioned')
  await setSettings(nsqd, 'topic=unpartitioned&cluster=true', { max_attempts: 7 })
  await setSchedules(nsqd)
  await nsqd.stop()
  tsq(release, ['backup', natsFlag(nats), file])
}

/** Kills the restore when it turns to the topic's second partition. The topics are on shards 0 to 3. */
export async function interruptRestore(
  release: string,
  nats: NatsCluster,
  file: string,
): Promise<void> {
  const args = ['restore', natsFlag(nats), `--topic=${TOPICS[1]}`, file]
  const killing = killBeforeWriting(/PUB tsq\.shard\.owner\.3 /)
  await using restore = spawnTsq(release, args, [killing])
  await untilKilled(restore)
}

/** @param streams the file with the saved streams. */
export function assertHalfRestored(streams: string): void {
  const isThere = range(8, 12).map((id) => streamsContain(streams, bodyOf(id)))
  assert.deepEqual(new Set(isThere), new Set([true, false]))
}

/** After `tsq restore` has been run again, for all topics. */
export async function assertRestored(nsqd: DaemonProcess): Promise<void> {
  const settingsOf = async (topic: string): Promise<unknown> =>
    (await getJson<{ own: unknown }>(nsqd, `/topic/settings?topic=${topic}`)).own
  for (const topic of TOPICS) {
    await untilLeading(nsqd, topic, SETTINGS.partitions)
    assert.deepEqual(await settingsOf(topic), SETTINGS)
    assert.equal((await channelStats(nsqd, topic, 'billing'))?.paused, true)
    await post(nsqd, `/channel/unpause?topic=${topic}&channel=billing`)
    await publishKeyed(nsqd, topic, range(12, 16))
    await assertKeyed(nsqd, topic, range(4, 16))
    assert.deepEqual(await deferredBodies(nsqd, topic, 'billing'), ['deferred'])
    await post(nsqd, `/dead/return?topic=${topic}&channel=billing`)
    await assertKeyed(nsqd, topic, [DEAD_ID])
  }
  await post(nsqd, '/topic/create?topic=unpartitioned')
  assert.deepEqual(await settingsOf('unpartitioned'), { max_attempts: 7, partitions: 1 })
  await assertSchedules(nsqd)
}
