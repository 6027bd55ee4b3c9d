// The fixture of partitioned topics and replicated schedules: their streams in NATS, and the data path of their leader.

import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, NatsCluster, until } from '@tsq/testing'

import { loadStreams, saveStreams, streamsContain, untilNoNodeStream } from './nats-streams.ts'
import { assertDeferred, fillDeferred, FRAME_MAGIC } from './parts/large-channels.ts'
import { assertSchedules, setSchedules } from './parts/schedules.ts'
import {
  channelStats,
  CLUSTER_WAIT,
  deferredBodies,
  drain,
  getJson,
  handle,
  post,
  range,
  setSettings,
  startNsqd,
  TEN_YEARS_MS,
  THIS_CHECKOUT,
} from './scenario.ts'

const WITHOUT_SCHEDULES = '5452364f'
const SETTINGS = {
  partitions: 2,
  order_by: 'key',
  dedupe_by: 'json:/id',
  max_attempts: 1,
}
const RESIZED = { partitions: 1, order_by: 'key', dedupe_by: 'json:/id' }
const KEYS = ['ann', 'bob', 'cem', 'dan']
const DEAD_ID = 5
const DEFERRED = '{"id":"deferred"}'

const keyOf = (id: number): string => KEYS[id % KEYS.length]!
const bodyOf = (id: number): string => JSON.stringify({ id })

export function startNode(
  checkout: string,
  folder: string,
  nats: NatsCluster,
): Promise<DaemonProcess> {
  const dataPath = path.join(folder, 'node')
  mkdirSync(dataPath, { recursive: true })
  return startNsqd(checkout, dataPath, [
    '--broadcast-address=127.0.0.1',
    `--replicate-to=${nats.urls.join(',')}`,
    `--replicate-monitor=${nats.monitors.join()}`,
  ])
}

export async function untilLeading(
  nsqd: DaemonProcess,
  topic = 'invoices',
  count = SETTINGS.partitions,
): Promise<void> {
  const leadsAll = async (): Promise<boolean> => {
    const { topics } = JSON.parse(await nsqd.get(`/stats?format=json&topic=${topic}`)) as {
      topics: { partitions?: { leader: string | null }[] }[] | null
    }
    const led = topics?.[0]?.partitions?.filter(({ leader }) => leader === nsqd.httpAddress)
    return led?.length === count
  }
  await until(`the node leads every partition of ${topic}`, leadsAll, CLUSTER_WAIT)
}

async function publish(nsqd: DaemonProcess, ids: readonly number[]): Promise<void> {
  for (const id of ids) await post(nsqd, `/pub?topic=invoices&key=${keyOf(id)}`, bodyOf(id))
}

/** Only the order within each key is defined. */
async function assertDelivers(
  nsqd: DaemonProcess,
  channel: string,
  ids: readonly number[],
): Promise<void> {
  const received = await drain(nsqd, 'invoices', channel)
  assert.equal(received.length, ids.length)
  for (const key of KEYS) {
    assert.deepEqual(
      received.filter((text) => text.startsWith(key)),
      ids.filter((id) => keyOf(id) === key).map((id) => key + bodyOf(id)),
    )
  }
}

export async function createPartitioned(
  nsqd: DaemonProcess,
  topic: string,
  settings: { partitions: number },
): Promise<void> {
  await setSettings(nsqd, `topic=${topic}`, settings)
  await post(nsqd, `/channel/create?topic=${topic}&channel=billing`)
  await untilLeading(nsqd, topic, settings.partitions)
}

/** A topic whose count was lowered from 2 to 1. Both the retired partition and the other hold deferred messages. */
async function writeResized(nsqd: DaemonProcess): Promise<void> {
  await createPartitioned(nsqd, 'resized', { ...RESIZED, partitions: 2 })
  for (const [id, key] of KEYS.entries()) {
    await post(nsqd, `/pub?topic=resized&key=${key}&defer=${TEN_YEARS_MS}`, bodyOf(id))
  }
  await setSettings(nsqd, 'topic=resized&max_pause=30s', { partitions: RESIZED.partitions })
}

async function checkResized(nsqd: DaemonProcess): Promise<void> {
  await untilLeading(nsqd, 'resized', RESIZED.partitions)
  // Statistics do not list a retired partition whose messages are all deferred, but they count those.
  const hasAll = async (): Promise<boolean> =>
    (await channelStats(nsqd, 'resized', 'billing'))?.deferred_count === KEYS.length
  await until('the retired partition is open', hasAll, CLUSTER_WAIT)
  const { own } = await getJson<{ own: unknown }>(nsqd, '/topic/settings?topic=resized')
  assert.deepEqual(own, RESIZED)
  const deferred = await deferredBodies(nsqd, 'resized', 'billing')
  assert.deepEqual(deferred.toSorted(), range(0, KEYS.length).map(bodyOf))
  const ids = range(KEYS.length, 2 * KEYS.length)
  for (const id of ids) await post(nsqd, `/pub?topic=resized&key=${keyOf(id)}`, bodyOf(id))
  const received = await drain(nsqd, 'resized', 'billing', ids.length)
  assert.deepEqual(
    received.toSorted(),
    ids.map((id) => keyOf(id) + bodyOf(id)),
  )
}

/**
 * Finished, dead, deferred and waiting messages, after a graceful shutdown and then a kill.
 *
 * @param hasSchedules whether the release has schedules, and so also changes of the count and incremental checkpoints.
 */
export async function writePartitions(
  release: string,
  folder: string,
  natsServer: string,
  hasSchedules: boolean,
): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await using first = await startNode(release, folder, nats)
  const set = await first.put('/topic/settings?topic=invoices', JSON.stringify(SETTINGS))
  assert.equal(set.status, 200, set.text)
  for (const channel of ['billing', 'paused', 'deleted']) {
    await post(first, `/channel/create?topic=invoices&channel=${channel}`)
  }
  await post(first, '/channel/pause?topic=invoices&channel=paused')
  await post(first, '/channel/delete?topic=invoices&channel=deleted')
  // The catalog keeps this operation, which must not be applied a second time.
  await post(first, '/channel/empty?topic=invoices&channel=billing')
  await untilLeading(first)
  await publish(first, range(0, 8))
  await handle(first, 'invoices', 8, (message, id) => {
    if (id === DEAD_ID) message.requeue(0, { backoff: false })
  })
  await publish(first, range(8, 12))
  await post(first, `/pub?topic=invoices&key=eve&defer=${TEN_YEARS_MS}`, DEFERRED)
  await first.stop()
  await using killed = await startNode(release, folder, nats)
  await untilLeading(killed)
  await publish(killed, range(12, 16))
  if (hasSchedules) {
    await setSchedules(killed)
    await writeResized(killed)
    await createPartitioned(killed, 'reminders', { partitions: 1 })
    await fillDeferred(killed)
  }
  await killed.end('SIGKILL')
  const file = path.join(folder, 'streams.json')
  await saveStreams(nats, file)
  assert.equal(streamsContain(file, FRAME_MAGIC), hasSchedules)
}

/** @param folder a copy of the fixture, with or without the data path. */
export async function checkPartitions(
  folder: string,
  natsServer: string,
  release: string,
): Promise<void> {
  await using nats = await NatsCluster.start(natsServer)
  await loadStreams(nats, path.join(folder, 'streams.json'))
  await using nsqd = await startNode(THIS_CHECKOUT, folder, nats)
  await untilLeading(nsqd)
  assert.deepEqual(JSON.parse(await nsqd.get('/topic/settings?topic=invoices')).own, SETTINGS)
  assert.equal(await channelStats(nsqd, 'invoices', 'deleted'), undefined)
  assert.equal((await channelStats(nsqd, 'invoices', 'paused'))?.paused, true)

  // New messages follow the stored ones of their keys. Deduplication lasts a day at most, so no fixture can show it.
  await publish(nsqd, range(16, 20))
  await assertDelivers(nsqd, 'billing', range(8, 20))
  assert.deepEqual(await deferredBodies(nsqd, 'invoices', 'billing'), [DEFERRED])
  await post(nsqd, '/channel/unpause?topic=invoices&channel=paused')
  await assertDelivers(nsqd, 'paused', range(0, 20))
  await post(nsqd, '/dead/return?topic=invoices&channel=billing')
  await assertDelivers(nsqd, 'billing', [DEAD_ID])
  if (release === WITHOUT_SCHEDULES) return

  await checkResized(nsqd)
  await untilLeading(nsqd, 'reminders', 1)
  await assertDeferred(nsqd)
  // A new home waits for the stream of a node that was killed.
  await untilNoNodeStream(nats)
  await assertSchedules(nsqd)
}
