// The fixture of a partitioned topic: the catalog and the shards in NATS, and the data path of the node that led them.

import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import path from 'node:path'

import { type DaemonProcess, NatsCluster, until } from '@tsq/testing'

import { loadStreams, saveStreams } from './nats-streams.ts'
import {
  channelStats,
  deferredBodies,
  drain,
  handle,
  post,
  startNsqd,
  TEN_YEARS_MS,
  THIS_CHECKOUT,
} from './scenario.ts'

const SETTINGS = {
  partitions: 2,
  order_by: 'key',
  dedupe_by: 'json:/id',
  max_attempts: 1,
}
const KEYS = ['ann', 'bob', 'cem', 'dan']
const DEAD_ID = 5
const DEFERRED = '{"id":"deferred"}'
const CLUSTER_WAIT = { timeoutMs: 90_000, everyMs: 100 }

const keyOf = (id: number): string => KEYS[id % KEYS.length]!
const bodyOf = (id: number): string => JSON.stringify({ id })
const range = (from: number, to: number): number[] =>
  Array.from({ length: to - from }, (_, i) => from + i)

function startNode(checkout: string, folder: string, nats: NatsCluster): Promise<DaemonProcess> {
  const dataPath = path.join(folder, 'node')
  mkdirSync(dataPath, { recursive: true })
  return startNsqd(checkout, dataPath, [
    '--broadcast-address=127.0.0.1',
    `--replicate-to=${nats.urls.join(',')}`,
  ])
}

async function untilLeading(nsqd: DaemonProcess): Promise<void> {
  const leadsAll = async (): Promise<boolean> => {
    const { topics } = JSON.parse(await nsqd.get('/stats?format=json&topic=invoices')) as {
      topics: { partitions?: { leader: string | null }[] }[]
    }
    const led = topics[0]?.partitions?.filter(({ leader }) => leader === nsqd.httpAddress)
    return led?.length === SETTINGS.partitions
  }
  await until('the node leads every partition', leadsAll, CLUSTER_WAIT)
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

/** Finished, dead, deferred and waiting messages, after a graceful shutdown and then a kill. */
export async function writePartitions(
  release: string,
  folder: string,
  natsServer: string,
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
  await killed.end('SIGKILL')
  await saveStreams(nats, path.join(folder, 'streams.json'))
}

/** @param folder a copy of the fixture, with or without the data path. */
export async function checkPartitions(folder: string, natsServer: string): Promise<void> {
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
}
