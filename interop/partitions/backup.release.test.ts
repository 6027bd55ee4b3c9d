// `tsq backup` and `tsq restore` on three real nodes and NATS servers.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createReadStream, createWriteStream, readFileSync, statSync } from 'node:fs'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { test } from 'node:test'
import { Consumer, Producer } from '@tsq/client'
import { scriptOf, TempFolder } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'
import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const TSQ = scriptOf('tsq')
const REPORT_MEMORY =
  "data:text/javascript,process.on('exit', () => console.error('peak', process.resourceUsage().maxRSS))"
const KEYS = 50
const BATCH = 10
const WAIT_MS = 180_000
const MEGABYTE = Array.from({ length: 10 }, () => Buffer.alloc(100_000, 'x'))

function tsq(verb: string, { nats }: ReplicatedCluster, ...args: string[]) {
  const to = `--replicate-to=${nats.urls.join(',')}`
  const child = spawn(process.execPath, ['--import', REPORT_MEMORY, TSQ, verb, to, ...args])
  const ended = Promise.all([once(child, 'exit'), text(child.stderr)]).then(([[code], stderr]) => {
    assert.equal(code, 0, stderr)
    return { peakMiB: Math.round(Number(/peak (\d+)/.exec(stderr)![1]) / 1024) }
  })
  return { child, ended }
}

const orderOf = (id: number) => JSON.stringify({ id, key: id % KEYS })
const range = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => from + i)

async function publishMegabytes(producer: Producer, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await producer.publishMany('bulk', MEGABYTE)
}

/** Backs up while orders are published, and while compaction overtakes the backup. */
async function backUpUnderLoad(cluster: ReplicatedCluster, file: string) {
  const settings = { order_by: 'json:/key', dedupe_by: 'json:/id', dedupe_for: '1h' }
  await cluster.createPartitioned('orders', { ...settings, partitions: 12 }, ['billing', 'live'])
  // Every shard has orders, so this topic shares shard 0 with them.
  await cluster.createPartitioned('bulk', { partitions: 1 }, ['c'])
  await using producer = new Producer({ nsqd: cluster.addresses[0]! })
  await using bulkProducer = new Producer({ nsqd: cluster.addresses[1]! })
  await using live = new Consumer({ nsqd: cluster.addresses, topic: 'orders', channel: 'live' })
  const issued = new Set<string>()
  live.run((message) => void issued.add(message.id))
  let acked = 0
  const stop = new AbortController()
  const publishing = (async () => {
    for (; !stop.signal.aborted; acked += BATCH) {
      await producer.publishMany('orders', range(acked, acked + BATCH).map(orderOf))
    }
  })()
  try {
    await publishMegabytes(bulkProducer, 150)
    await cluster.until('there are orders', () => acked >= 500, WAIT_MS)
    const state = async () => (await cluster.nats.servers[0]!.detailOf('TSQSHARD_0'))!.state
    const [pending, before] = [acked, await state()]
    // Nothing reads its output yet, so it stalls in shard 0.
    const { child, ended } = tsq('backup', cluster, '-')
    await once(child.stdout, 'readable')
    await using bulk = new Consumer({
      nsqd: cluster.addresses,
      topic: 'bulk',
      channel: 'c',
      maxInFlight: 60,
    })
    bulk.run(() => undefined)
    const isCompacted = async () => (await state()).bytes < 0.6 * before.bytes
    await cluster.until('shard 0 is compacted', isCompacted, WAIT_MS)
    await pipeline(child.stdout, createWriteStream(file))
    await ended
    const readings = readFileSync(file).toString('latin1').split('{"shard":0,').length - 1
    assert.ok(readings > 1, 'compaction overtook the backup')
    const atEnd = acked
    await cluster.until('ids are issued after the backup', () => issued.size > atEnd + 100, WAIT_MS)
    return { pending, issued }
  } finally {
    stop.abort()
    await publishing
  }
}

test('a cluster that is destroyed with its NATS is restored from a backup taken under load', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  using folder = new TempFolder('cluster-backup')
  const file = folder.at('cluster.tsqbackup')
  const { pending, issued } = await (async () => {
    await using original = await ReplicatedCluster.start({ natsServer })
    return await original.withLogs(() => backUpUnderLoad(original, file))
  })()

  await using cluster = await ReplicatedCluster.start({ natsServer })
  const { child, ended } = tsq('restore', cluster, '-')
  await Promise.all([pipeline(createReadStream(file), child.stdin), ended])
  await using producer = new Producer({ nsqd: cluster.addresses[2]! })
  for (let from = 0; from < pending; from += 500) {
    await producer.publishMany('orders', range(from, Math.min(from + 500, pending)).map(orderOf))
  }
  // One for each key, so that they arrive after all restored messages and any duplicate.
  const fresh = range(1e9, 1e9 + KEYS)
  await producer.publishMany('orders', fresh.map(orderOf))

  const ids: number[] = []
  const freshIds: string[] = []
  await using billing = new Consumer({
    nsqd: cluster.addresses,
    topic: 'orders',
    channel: 'billing',
    maxInFlight: 60,
  })
  billing.run((message) => {
    ids.push(JSON.parse(message.text()).id)
    if (ids.at(-1)! >= fresh[0]!) freshIds.push(message.id)
  })
  await cluster.until('everything is delivered', () => freshIds.length >= KEYS, WAIT_MS)
  for (let key = 0; key < KEYS; key++) {
    const ofKey = ids.filter((id) => id % KEYS === key)
    const restored = Math.max(ofKey.length - 1, Math.ceil((pending - key) / KEYS))
    assert.deepEqual(ofKey, [...range(0, restored).map((i) => key + i * KEYS), fresh[key]])
  }
  assert.deepEqual(
    freshIds.filter((id) => issued.has(id)),
    [],
  )
  t.diagnostic(`${pending} orders were pending and retried, and ${ids.length - KEYS} restored`)
})

test('the memory of a backup and of a restore stays flat at ten times the size', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  using folder = new TempFolder('cluster-backup')
  await using cluster = await ReplicatedCluster.start({ natsServer })
  await cluster.createPartitioned('bulk', { partitions: 1 }, ['c'])
  await using producer = new Producer({ nsqd: cluster.addresses[0]! })
  const backups: number[] = []
  for (const [name, megabytes] of [
    ['small', 40],
    ['large', 360],
  ] as const) {
    await publishMegabytes(producer, megabytes)
    backups.push((await tsq('backup', cluster, folder.at(name)).ended).peakMiB)
  }
  assert.ok(statSync(folder.at('large')).size > 4e8)
  const restores: number[] = []
  for (const name of ['small', 'large']) {
    const restore = tsq('restore', cluster, `--cluster-name=${name}`, folder.at(name))
    restores.push((await restore.ended).peakMiB)
  }
  t.diagnostic(
    `peak MiB at 40 MB and 400 MB: backup ${backups.join(', ')}; restore ${restores.join(', ')}`,
  )
  // Garbage is collected late, so the peak varies. Keeping the data would add 360 MB.
  for (const [small, large] of [backups, restores]) assert.ok(large! < small! + 150)
})
