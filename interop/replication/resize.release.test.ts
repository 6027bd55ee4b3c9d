// Changes the partition count with `tsq topic set` on three nsqd processes, while producers publish, retry and repeat old messages.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { EPOCH_LIMIT } from '@tsq/protocol'
import { Client, Random, SEED, TempFolder, until } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'
import { buildNatsServer } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import { type Delivery, hasTooManyRepeats, unexplainedRepeats } from './repeats.ts'

const TSQ = join(repositoryFolder, 'packages', 'tsq', 'bin', 'tsq.js')
const WAIT = { timeoutMs: 90_000, everyMs: 50 }
const KEYS = 16
/** nsqd drops a consumer that is silent for a minute, and a node may have no messages for that long. */
const NOP_MS = 10_000

/** An id begins with a node id and an epoch. The epochs of a topic's partitions count down from the highest. */
const partitionOf = (id: string): number =>
  EPOCH_LIMIT - 1 - (Number.parseInt(id.slice(0, 6), 16) % EPOCH_LIMIT)

test('the partition count changes under load', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  using logs = new TempFolder('resize-logs')
  // On a busy machine, creating the shards can take longer than the default.
  await using cluster = await ReplicatedCluster.start({
    natsServer: program,
    flags: ['--quorum-timeout=50s'],
    logFolder: logs.path,
  })
  const env = { ...process.env, TSQ_CLI_LOOKUPD_HTTP_ADDRESS: cluster.lookupd.httpAddress }
  const tsq = (line: string) =>
    promisify(execFile)(process.execPath, [TSQ, ...line.split(' ')], { env })
  await tsq('topic set invoices partitions=2 order_by=json:/key dedupe_by=json:/id dedupe_for=1h')
  await tsq('channel create invoices ledger')

  const random = new Random(SEED)
  const acked = Array.from({ length: KEYS }, () => 0)
  /** By key, the numbers in the order in which they were first finished. */
  const finished = Array.from({ length: KEYS }, () => new Set<number>())
  const received: Omit<Delivery, 'shard'>[] = []
  const clients: Client[] = []
  const bodies = new Set<string>()
  const total = () => acked.reduce((sum, count) => sum + count)
  const run = { isOver: false, repeats: 0, longestMs: 0 }

  async function publish(key: number, number: number) {
    const body = JSON.stringify({ key, number, id: `${key}-${number}` })
    const startMs = performance.now()
    while (performance.now() - startMs < WAIT.timeoutMs) {
      const url = `http://${random.pick(cluster.nodes).httpAddress}/pub?topic=invoices`
      if ((await (await fetch(url, { method: 'POST', body })).text()) === 'OK') {
        run.longestMs = Math.max(run.longestMs, performance.now() - startMs)
        return
      }
      await sleep(50)
    }
    assert.fail('publishes do not resume')
  }

  const producers = Promise.all(
    acked.map(async (_, key) => {
      while (!run.isOver) {
        await publish(key, acked[key]!)
        acked[key]! += 1
        await publish(key, random.below(acked[key]!))
        run.repeats += 1
        await sleep(40)
      }
    }),
  )
  // After a failure, the cluster's shutdown must not reset their connections, which would hide the cause.
  await using _stopProducers = {
    async [Symbol.asyncDispose]() {
      run.isOver = true
      await Promise.allSettled([producers])
    },
  }
  const moreMessages = (goal = total() + 200) =>
    until('more are published', () => total() > goal, WAIT)

  await moreMessages()
  await assert.rejects(
    tsq('topic set invoices partitions=6 --max-pause=1s'),
    /PARTITIONS_UNCHANGED: the topic still has 2 partitions/,
  )
  for (const [source, { tcpAddress }] of cluster.nodes.entries()) {
    const client = await Client.open(tcpAddress)
    const nops = setInterval(() => client.command('NOP'), NOP_MS)
    t.after(() => {
      clearInterval(nops)
      client.close()
    })
    clients.push(client)
    client.onMessage = ({ id, text, timestampNs }) => {
      const { key, number } = JSON.parse(text) as { key: number; number: number }
      received.push({ id, key, source, storedMs: Number(timestampNs / 1_000_000n) })
      bodies.add(text)
      setTimeout(() => {
        finished[key]!.add(number)
        client.command(`FIN ${id}`)
      }, random.below(30))
    }
    await client.subscribe('invoices', 'ledger', 100)
  }
  for (const count of [6, 3, 12]) {
    await tsq(`topic set invoices partitions=${count} --max-pause=1m`)
    await moreMessages()
  }
  run.isOver = true
  await producers
  await until(
    'all are finished',
    () => acked.every((count, key) => finished[key]!.size >= count),
    WAIT,
  )
  const { topics } = await cluster.nodes[0]!.stats('&topic=invoices')
  const shards = topics[0]!.partitions!.map(({ shard }) => shard)
  const deliveries = received.map((one) => ({ ...one, shard: shards[partitionOf(one.id)]! }))
  const ids = new Set(received.map(({ id }) => id))
  const sources = cluster.nodes.map(({ name }, i) => ({
    log: readFileSync(logs.at(`${name}.log`), 'utf8'),
    isDisconnected: clients[i]!.isEnded,
  }))
  await cluster.withLogs(async () => {
    assert.equal(ids.size, bodies.size, 'a message was stored twice')
    assert.deepEqual(
      finished.map((numbers) => [...numbers]),
      acked.map((count) => Array.from({ length: count }, (_, i) => i)),
    )
    const unexplained = unexplainedRepeats(deliveries, sources)
    assert.deepEqual(
      deliveries.filter(({ id }) => unexplained.includes(id)),
      [],
    )
    assert.ok(!hasTooManyRepeats(deliveries), `${deliveries.length} deliveries of ${ids.size}`)
  })
  assert.match((await tsq('topic show invoices')).stdout, /^ *11 +127\.0\.0\.1:\d+ +0 /m)
  t.diagnostic(
    `${total()} messages, ${run.repeats} repeated publishes, ${received.length - ids.size} explained repeats of a delivery, longest publish ${Math.round(run.longestMs)} ms`,
  )
})
