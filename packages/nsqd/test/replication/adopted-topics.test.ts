import assert from 'node:assert/strict'
import { mkdir, rename } from 'node:fs/promises'
import path from 'node:path'
import { type TestContext, test } from 'node:test'

import { AdoptedTopics } from '@tsq/broker'
import { Client, until } from '@tsq/testing'

import type { Nsqd } from '../../src/index.ts'
import { getJson, post } from '../support/http.ts'
import { runNsqd, temporaryFolder } from '../support/nsqd.ts'

const COUNT = 500

/** A node with another node's topics restored in its data path. */
async function adopt(t: TestContext): Promise<{ nsqd: Nsqd; adopted: AdoptedTopics }> {
  const deadPath = await temporaryFolder(t)
  const dead = await runNsqd(t, { dataPath: deadPath, nodeId: 1 })
  await publish(dead, 'dead')
  await dead.close()
  const nsqd = await runNsqd(t, { nodeId: 2 })
  await publish(nsqd, 'own')
  const dataPath = path.join(nsqd.options.dataPath, 'adopted', '1_home')
  await mkdir(dataPath, { recursive: true })
  await rename(path.join(deadPath, 'topics'), path.join(dataPath, 'topics'))
  return { nsqd, adopted: new AdoptedTopics(nsqd.broker, { dataPath, nodeId: 1 }) }
}

async function publish(nsqd: Nsqd, from: string): Promise<void> {
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, '/channel/create?topic=t&channel=c')
  const lines = Array.from({ length: COUNT }, (_, i) => `${from} ${i}`)
  await post(nsqd, '/mpub?topic=t', lines.join('\n'))
}

test('a plain consumer gets all messages of both nodes', async (t) => {
  const { nsqd, adopted } = await adopt(t)
  const bodies = new Set<string>()
  let held = 0
  using client = await Client.open(nsqd.tcpAddress)
  client.onMessage = (message) => {
    held += 1
    assert.ok(held <= 10, 'more in flight than its ready count')
    assert.ok(!bodies.has(message.text), `${message.text} came twice`)
    bodies.add(message.text)
    setImmediate(() => {
      held -= 1
      client.finish(message)
    })
  }
  await client.subscribe('t', 'c', 10)
  await client.until(() => bodies.size === 2 * COUNT)
  await until('the last answer', () => adopted.unsettled === 0)
  assert.deepEqual(client.frames, [], 'no answer was refused')
})

test('stats and /peek include adopted messages', async (t) => {
  const { nsqd } = await adopt(t)
  using client = await Client.open(nsqd.tcpAddress)
  await client.subscribe('t', 'c', 2 * COUNT - 1)
  await client.take(2 * COUNT - 1)
  const stats = (await getJson(nsqd, '/stats?format=json')) as {
    topics: { channels: { [key: string]: unknown; clients: { in_flight_count: number }[] }[] }[]
  }
  const channel = stats.topics[0]!.channels[0]!
  assert.equal(channel['depth'], 1)
  assert.equal(channel['in_flight_count'], 2 * COUNT - 1)
  assert.equal(channel.clients[0]!.in_flight_count, 2 * COUNT - 1)
  const peek = async (state: string): Promise<number> => {
    const query = `/peek?topic=t&channel=c&limit=100&state=${state}`
    return ((await getJson(nsqd, query)) as { messages: unknown[] }).messages.length
  }
  assert.equal(await peek('waiting'), 1)
  assert.equal(await peek('in_flight'), 100)
})
