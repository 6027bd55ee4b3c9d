import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decodeReceipt, PARTITION_TAG_BYTES, readPartitionTag, withHeaders } from '@tsq/protocol'

import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import { clusterWith, subscribe } from '../support.ts'
import { LOCAL_TOPIC } from '../simulation/node.ts'

const ASKING = { feature_negotiation: true, partition_tags: true }
let lastId = 0

const keyed = (): string => JSON.stringify({ id: ++lastId, key: lastId })
const tagOf = (data: Buffer): number | undefined => readPartitionTag(data, 0, data.length)

async function open({ listening, timeline }: SimulatedCluster, node: number, identify: object) {
  const responses: Buffer[] = []
  const connection = listening[node]!.connect({
    onResponse: (data) => responses.push(data),
    onClosed: () => undefined,
  })
  /** Sends the command once for each body, and returns the responses. */
  const ask = async (line: string, ...bodies: (string | Buffer)[]): Promise<Buffer[]> => {
    for (const body of bodies) connection.send(`${line}\n`, body)
    assert.ok(await timeline.until(() => responses.length === bodies.length, 10_000))
    return responses.splice(0)
  }
  const [granted] = await ask('IDENTIFY', JSON.stringify(identify))
  return { ask, isGranted: granted!.includes('"partition_tags":true') }
}

test('all nodes give a partitioned topic one tag, which changes with its layout', async () => {
  const cluster = await clusterWith({ partitions: 3 })
  const clients = [await open(cluster, 0, ASKING), await open(cluster, 1, ASKING)]
  const tags = async (): Promise<(number | undefined)[]> => {
    const all: Buffer[] = []
    for (const { ask } of clients) all.push(...(await ask(`PUB ${TOPIC}`, keyed(), keyed())))
    return [...new Set(all.map((data) => tagOf(data)))]
  }
  assert.ok(clients[0]!.isGranted)
  const [tag, ...others] = await tags()
  assert.deepEqual([typeof tag, others], ['number', []])

  const traced = withHeaders(Buffer.from('{"##trace_id":"5"}'), Buffer.from(keyed()))
  const [receipt] = await clients[0]!.ask(`PUB_EXT ${TOPIC}`, Buffer.from(traced))
  assert.equal(tagOf(receipt!), tag)
  assert.equal(decodeReceipt(receipt!.subarray(0, -PARTITION_TAG_BYTES))?.traceId, 5n)

  subscribe(cluster, ({ respond }) => respond('FIN'))
  await cluster.change({ kind: 'set', values: { partitions: 2 } })
  await cluster.timeline.pass(1_000)
  const later = await tags()
  assert.deepEqual([typeof later[0], later.length], ['number', 1])
  assert.notEqual(later[0], tag)
})

test('a plain OK goes to a client that did not ask, and for a local topic', async () => {
  const cluster = await clusterWith({ partitions: 3 })
  for (const identify of [{ feature_negotiation: true }, { partition_tags: true }]) {
    const { ask, isGranted } = await open(cluster, 0, identify)
    assert.deepEqual([isGranted, String(await ask(`PUB ${TOPIC}`, keyed()))], [false, 'OK'])
  }
  const { ask } = await open(cluster, 0, ASKING)
  assert.equal(String(await ask(`PUB ${LOCAL_TOPIC}`, keyed())), 'OK')
})

test('a connection gets no more tags once it has published a message without a key or an id', async () => {
  const { ask } = await open(await clusterWith({ partitions: 3 }), 0, ASKING)
  assert.equal(String(await ask(`PUB ${TOPIC}`, '{}')), 'OK')
  assert.equal(String(await ask(`PUB ${TOPIC}`, keyed())), 'OK')
})
