import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TopicFull, whenStored } from '@tsq/broker'

import { TOPIC } from './simulation/clients.ts'
import { CHANNEL, clusterWith, leaderOf, subscribe } from './support.ts'

const CAPACITY = 400_000
const BODY_BYTES = 2_000

/** A cluster whose NATS has room for 200 messages. Its further topics have consumers, and the third shares the shard of `TOPIC`. */
async function smallCluster(otherCount: number, values = {}) {
  const settings = { partitions: 1, order_by: 'off', dedupe_by: 'off' }
  const cluster = await clusterWith({ ...settings, ...values }, {}, false)
  const { nats, timeline } = cluster
  const usedBytes = () =>
    nats.shards.byName
      .values()
      .flatMap(({ records }) => records.values())
      .reduce((sum, { length }) => sum + length, 0)
  nats.space = {
    freeBytes: Infinity,
    isLow: false,
    get spareBytes() {
      return Math.max(CAPACITY - usedBytes(), 1_000)
    },
  }
  const node = cluster.listening.find((one) => one !== leaderOf(cluster))!
  for (let i = 1; i <= otherCount; i++) {
    await cluster.change({ kind: 'set', values: settings }, `other${i}`)
    const connection = node.connect({
      onMessage: (id) => connection.send(`FIN ${id}\n`),
      onClosed: () => undefined,
    })
    connection.send(`SUB other${i} c\nRDY 100\n`)
  }
  let id = 0
  /** Resolves to the refusal, if there is one. */
  const publish = async (topic: string): Promise<Error | undefined> => {
    const body = Buffer.from(JSON.stringify({ id: id++ }).padEnd(BODY_BYTES))
    const { intake } = node.broker.find(topic)!.openPublisher()
    const from = intake.publish(body, 0, body.length, 0)
    const stored = whenStored(intake, from, from + 1)
    return timeline.wait(stored.then(undefined, (error: Error) => error)) as Promise<undefined>
  }
  /** Publishes to `TOPIC` until a message is refused, or NATS would be full. */
  const fill = async () => {
    for (let count = 0; count < CAPACITY / BODY_BYTES; count++) {
      const refusal = await publish(TOPIC)
      if (refusal !== undefined) return { count, refusal }
      await timeline.pass(100)
    }
    return { count: CAPACITY / BODY_BYTES, refusal: undefined }
  }
  return { cluster, timeline, node, publish, fill, usedBytes }
}

test('a forgotten channel stops only its own topic, and loses nothing', async () => {
  const { cluster, timeline, node, publish, fill, usedBytes } = await smallCluster(3)
  const { count, refusal } = await fill()
  assert.ok(refusal instanceof TopicFull)
  assert.match(refusal.message, /share of NATS storage.*Channel c has the largest.*max_depth/)
  assert.ok(count > 130 && count < 160, `${count} messages`)
  const { catalog } = node.coordinator
  assert.equal(catalog.get('other3')!.layout!.partitions[0]!.shard, 0)
  // Its finished messages lie behind the backlog, and together exceed what NATS has left.
  for (let i = 0; i < 70; i++) {
    assert.equal(await publish('other3'), undefined)
    assert.ok(usedBytes() < CAPACITY, `NATS is full after ${i} messages`)
    await timeline.pass(4_000)
  }
  assert.equal(await publish('other1'), undefined)
  assert.ok((await publish(TOPIC)) instanceof TopicFull)

  const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
  await timeline.pass(15_000)
  assert.equal(new Set(deliveries.map(({ id }) => id)).size, count)
  assert.equal(await publish(TOPIC), undefined)
})

test('the next leader refuses the topic too, until its channel is deleted', async () => {
  const { cluster, timeline, publish, fill } = await smallCluster(1)
  await fill()
  leaderOf(cluster)!.kill()
  await timeline.pass(10_000)
  assert.ok((await publish(TOPIC)) instanceof TopicFull)
  await cluster.change({ kind: 'delete', channel: CHANNEL })
  await timeline.pass(12_000)
  assert.equal(await publish(TOPIC), undefined)
})

test("a topic's dead letters count towards its share", async () => {
  const { cluster, fill } = await smallCluster(1, { max_attempts: 1 })
  subscribe(cluster, ({ respond }) => respond('REQ'))
  await fill()
  await cluster.timeline.pass(12_000)
  const { refusal } = await fill()
  assert.match(refusal!.message, new RegExp(`Most is in ${TOPIC}.c.dead.*max_dead`))
})

test('the only topic of a cluster may use all the space', async () => {
  const { fill } = await smallCluster(0)
  assert.equal((await fill()).refusal, undefined)
})
