import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test, type TestContext } from 'node:test'

import { Admin, type AdminOptions } from '@tsq/admin/api'
import { findFreePort } from '@tsq/testing'

import { NatsWorld } from '../matrix/nats-world.ts'

/** An nsqlookupd that lists these nodes. */
async function listing(t: TestContext, addresses: readonly string[]): Promise<string> {
  const producers = addresses.map((address) => ({
    broadcast_address: '127.0.0.1',
    http_port: Number(address.split(':')[1]),
    tcp_port: 1,
    topics: ['t'],
    tombstones: [false],
  }))
  const server = createServer((_, response) => response.end(JSON.stringify({ producers })))
  t.after(() => server.close().closeAllConnections())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

type Addressing = (t: TestContext, running: string[], down: string) => Promise<AdminOptions>

const ADDRESSINGS: Record<string, Addressing> = {
  'one address': async (_, running) => ({ nsqd: running[0] }),
  'all addresses': async (_, running, down) => ({ nsqd: [...running, down] }),
  'discovery on every machine': async (t, running, down) => ({
    lookupd: [await listing(t, running), down],
  }),
  'discovery that still lists it': async (t, running, down) => ({
    lookupd: [await listing(t, [...running, down]), down],
  }),
}

for (const mode of ['partitioned', 'replicated'] as const) {
  for (const [name, optionsFor] of Object.entries(ADDRESSINGS)) {
    test(`a ${mode} topic is changed while a machine is down, with ${name}`, async (t) => {
      const world = await NatsWorld.start(t, mode)
      await world.add()
      await world.must(`topic set t retain_for=1d${mode === 'partitioned' ? ' partitions=3' : ''}`)
      await world.must('channel create t c')
      await world.must('channel create t old')
      await world.settle(30_000)
      await world.kill(world.nodes[0]!)
      const running = world.running.map(({ address }) => address)
      const options = await optionsFor(t, running, `127.0.0.1:${await findFreePort()}`)
      using admin = new Admin({ ...options, wholeCluster: true, requestTimeoutMs: 120_000 })

      await admin.setTopicSettings('t', { ttl: '2d' })
      await admin.createChannel('t', 'new')
      await admin.setChannelSettings('t', 'new', { max_attempts: 3 })
      await admin.pauseChannel('t', 'new')
      await admin.pauseTopic('t')
      await admin.unpauseTopic('t')
      await admin.deleteChannel('t', 'old')
      await admin.declare('t', 'c', { settings: { max_attempts: 4 } })
      await admin.setSchedule('s', { topic: 't', body: 'x', every: '24h' })
      await admin.deleteSchedule('s')
      await admin.createTopic('created')
      await admin.setTopicSettings('configured', { ttl: '1h' })
      await admin.createChannel('deleted', 'c')
      await admin.deleteTopic('deleted')
      await world.http(world.running[0]!, 'POST', '/pub?topic=t', 'x')
      assert.equal((await admin.emptyChannel('t', 'c')).messages, 1)
      assert.equal((await admin.seek('t', 'c', 'beginning')).messages, 1)
      assert.equal((await admin.copyChannel('t', 'c', 'copy')).messages, 1)
      assert.equal((await admin.createChannel('t', 'replay', { from: 'beginning' })).messages, 1)
      await admin.emptyTopic('t')

      await world.restart(world.nodes[0]!)
      using returned = new Admin({ nsqd: world.first.address, requestTimeoutMs: 120_000 })
      const { topics } = await returned.stats()
      assert.deepEqual(
        topics.map((one) => one.name),
        ['configured', 'created', 't'],
      )
      const pauses = new Map(topics[2]!.channels.map((one) => [one.name, one.paused]))
      assert.deepEqual([pauses.get('new'), pauses.has('old')], [true, false])
      const { settings } = (await returned.channelSettings('t', 'new')).nodes[0]!
      assert.deepEqual([settings['ttl'], settings['max_attempts']], ['2d', '3'])
    })
  }
}
