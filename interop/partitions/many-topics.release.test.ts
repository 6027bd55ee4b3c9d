// A node that takes over many partitions while it is short of CPU time must not be judged slow, and pass them on.

import assert from 'node:assert/strict'
import { availableParallelism } from 'node:os'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'

import { ReplicatedCluster } from '@tsq/testing/cluster'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const TOPICS = Array.from({ length: 100 }, (_, i) => `topic-${i}`)
const SETTINGS = { partitions: 6, order_by: 'json:/key', dedupe_by: 'json:/id' }
const CONCURRENT_CREATIONS = 8
/** A node gets shards back a minute after its start. The rest is for those moves, and for any that they cause. */
const OBSERVED_MS = 100_000

interface Served {
  readonly shards: readonly { readonly shard: number; readonly term: number }[]
}

function keepCoresBusy(): AsyncDisposable {
  const length = availableParallelism()
  const threads = Array.from({ length }, () => new Worker('for (;;);', { eval: true }))
  return {
    [Symbol.asyncDispose]: async () =>
      void (await Promise.all(threads.map((one) => one.terminate()))),
  }
}

/** Waits until every shard is served, and returns their terms. Each move begins a new one. */
async function termsOf(cluster: ReplicatedCluster): Promise<number[]> {
  let terms: number[] = []
  await cluster.until('every shard is served', async () => {
    terms = []
    for (const node of cluster.nodes) {
      const { replication } = await node.stats(`&topic=${TOPICS[0]}`)
      for (const { shard, term } of (replication as unknown as Served).shards)
        terms[shard] = Math.max(terms[shard] ?? 0, term)
    }
    return !terms.includes(0)
  })
  return terms
}

test(
  'with 100 topics and busy cores, one failure moves each shard at most twice',
  { timeout: 400_000 },
  async (t) => {
    const natsServer = await prepareOrSkip(t, buildNatsServer)
    if (natsServer === undefined) return
    await using cluster = await ReplicatedCluster.start({
      natsServer,
      flags: ['--replicate-standby'],
      hasLookupd: false,
    })
    const [entry, , failing] = cluster.nodes
    let published = 0
    /** Repeats it until it is acknowledged. The id makes it count once. */
    const publish = (topic: string): Promise<void> => {
      const body = JSON.stringify({ id: published, key: published++ })
      const isAccepted = async () =>
        (await entry!.request('POST', `/pub?topic=${topic}`, body)).status === 200
      return cluster.until(`${topic} accepts a publish`, isAccepted)
    }
    const uncreated = TOPICS.values()
    const createSome = async (): Promise<void> => {
      for (const topic of uncreated) {
        await cluster.createPartitioned(topic, SETTINGS, ['unread'])
        await publish(topic)
      }
    }

    await cluster.withLogs(async () => {
      await Promise.all(Array.from({ length: CONCURRENT_CREATIONS }, createSome))
      const before = await termsOf(cluster)
      {
        await using _ = keepCoresBusy()
        await failing!.end('SIGKILL')
        // It returns at once, because only three nodes can find one of them slow.
        const restarted = failing!.restart()
        await Promise.all([restarted, ...TOPICS.map(publish)])
        for (const endMs = Date.now() + OBSERVED_MS; Date.now() < endMs; await sleep(100))
          await publish(TOPICS[published % TOPICS.length]!)
      }
      const moves = (await termsOf(cluster)).map((term, shard) => term - before[shard]!)
      t.diagnostic(`moves by shard: ${moves.join(' ')}`)
      assert.ok([1, 2].includes(Math.max(...moves)), `moves by shard: ${moves.join(' ')}`)
      await cluster.until(`the topics hold ${published} messages`, async () => {
        const all = await Promise.all(cluster.nodes.map((node) => node.stats()))
        const channels = all.flatMap(({ topics }) => topics).flatMap((topic) => topic.channels)
        return channels.reduce((sum, { depth }) => sum + depth, 0) === published
      })
    })
  },
)
