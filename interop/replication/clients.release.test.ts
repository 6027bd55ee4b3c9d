// Consumers on third-party clients read from three replicated nsqds while the topic's leader is lost with its disk.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Producer } from '@tsq/client'
import { NatsCluster, type NsqdProcess, until } from '@tsq/testing'
import { buildNatsServer } from '../build.ts'
import { consume, consumingPrograms } from '../clients/consuming.ts'
import { RunningLookupd } from '../daemons/nsqlookupd.ts'
import { prepareOrSkip } from '../skip.ts'
import { startReplicated } from './nodes.ts'

const TOPIC = 'orders'
const MESSAGES_PER_NODE = 2_000
/** A node's messages become due over this period, so that some are still pending when the leader dies. */
const DUE_WITHIN_MS = 15_000
const START_MS = 60_000
const FAILOVER_MS = 60_000

test('go-nsq, pynsq and nsqjs miss nothing when the leader is lost with its disk', async (t) => {
  const programs = await prepareOrSkip(t, consumingPrograms)
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (programs === undefined || natsServer === undefined) return
  await using nats = await NatsCluster.start(natsServer)
  await using lookupd = await RunningLookupd.start('ours')
  await using first = await startReplicated(1, lookupd, nats)
  await using second = await startReplicated(2, lookupd, nats)
  await using third = await startReplicated(3, lookupd, nats)
  const nodes = [first, second, third]
  const channels = Object.keys(programs)
  for (const nsqd of nodes) {
    await nsqd.postOk(`/topic/create?topic=${TOPIC}`)
    for (const channel of channels) {
      await nsqd.postOk(`/channel/create?topic=${TOPIC}&channel=${channel}`)
    }
  }
  const consumers = Object.entries(programs).map(([channel, program]) => ({
    channel,
    received: consume(t, program, {
      topic: TOPIC,
      channel,
      lookupd: `127.0.0.1:${lookupd.httpPort}`,
    }),
  }))
  for (const nsqd of nodes) {
    const isRead = (): Promise<boolean> => isReadBy(nsqd, channels.length)
    await until('every client is connected', isRead, { timeoutMs: START_MS, everyMs: 100 })
  }
  const published = await Promise.all(nodes.map((nsqd, i) => publish(nsqd.tcpAddress, i + 1)))
  const [{ leader } = {}] = (await first.topic(TOPIC))!.partitions!
  const victim = nodes.find(({ httpPort }) => leader?.endsWith(`:${httpPort}`))!

  for (const { channel, received } of consumers) {
    await until(`${channel} reads from each node`, () =>
      published.every((bodies) => bodies.some((body) => received.has(body))),
    )
  }
  await victim.lose()
  for (const { channel, received } of consumers) {
    const pending = published.flat().filter((body) => !received.has(body)).length
    t.diagnostic(`${channel} was still to get ${pending} messages`)
    assert.ok(pending > 0)
  }
  for (const { channel, received } of consumers) {
    const missing = (): number => published.flat().filter((body) => !received.has(body)).length
    await until(`${channel} has everything`, () => missing() === 0, {
      timeoutMs: FAILOVER_MS,
      everyMs: 100,
    })
  }
})

async function isReadBy(nsqd: NsqdProcess, channels: number): Promise<boolean> {
  const stats = await nsqd.topic(TOPIC)
  return stats?.channels.filter(({ client_count }) => client_count > 0).length === channels
}

/** Returns the bodies, each of which was acknowledged. */
async function publish(nsqd: string, node: number): Promise<string[]> {
  await using producer = new Producer({ nsqd })
  const bodies = Array.from({ length: MESSAGES_PER_NODE }, (_, i) => `message ${i} of node ${node}`)
  const dueMs = (i: number): number => Math.floor((i / MESSAGES_PER_NODE) * DUE_WITHIN_MS)
  await Promise.all(bodies.map((body, i) => producer.publishDeferred(TOPIC, body, dueMs(i))))
  return bodies
}
