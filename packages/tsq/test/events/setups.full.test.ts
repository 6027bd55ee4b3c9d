// An event bus with its defaults, in each simulated setup.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { Admin, Consumer, EventBus, Queue } from '../../src/index.ts'
import { preload } from '../contract/simulated/preload.ts'
import { Process } from '../contract/simulated/process.ts'
import { QUEUE_SETUPS, SETUPS, SimulatedSetup } from '../contract/simulated/setups.ts'
import { startNsqd } from '../support/tsq.ts'

const ORDERS = [1, 2, 3, 4]
const STEPS = [0, 1, 2, 3, 4, 5]

for (const [name, kind] of Object.entries(SETUPS).filter(([, { grows }]) => !grows)) {
  test(`${name}: each event is handled once and in its order, despite a slow and a failing handler`, async () => {
    await preload()
    const process = new Process(SEED)
    await process.run(async () => {
      await using setup = await SimulatedSetup.start(process, kind)
      const admin = new Admin(setup.admin)
      const partitions = kind.layout === 'partitioned' && { partitions: 3 }
      const settings = { order_by: 'json:/order', dedupe_by: 'json:/id', ...partitions }
      await admin.setTopicSettings('shop', settings)
      admin.close()

      await using bus = new EventBus({ connection: setup.queue })
      const reported: string[] = []
      bus.on('failed', ({ message }) => reported.push(message))
      bus.on('warning', (text) => reported.push(text))
      const handled: Record<number, number[]> = {}
      bus.consume<{ order: number; step: number }>(
        'shop',
        'shipping',
        async ({ data: { order, step }, attempts }) => {
          if (order === 1 && step === 0 && attempts === 1) throw new Error('bounced')
          if (order === 2 && step === 0) await process.loop.sleep(70_000)
          ;(handled[order] ??= []).push(step)
        },
        // A consumer divides its concurrency among the nodes.
        { concurrency: 12 },
      )
      await bus.ready()
      const publishes = STEPS.flatMap((step) =>
        ORDERS.flatMap((order) => {
          const event = { id: 10 * order + step, order, step }
          const options = { id: String(event.id), key: String(order) }
          const both = step % 2 === 0 ? [{}, options] : [options, {}]
          return both.map((one) => bus.publish('shop', event, one))
        }),
      )
      await Promise.all(publishes)
      await process.loop.sleep(6_000)
      assert.deepEqual(handled, { 3: STEPS, 4: STEPS })
      await process.loop.sleep(70_000)
      assert.deepEqual(handled, { 1: STEPS, 2: STEPS, 3: STEPS, 4: STEPS })
      assert.deepEqual(reported, ['bounced'])
    })
  })
}

test('a list of nodes that do not gossip is refused with the address to give instead', async (t) => {
  const connection = [(await startNsqd(t)).httpAddress, (await startNsqd(t)).httpAddress]
  await using bus = new EventBus({ connection })
  bus.on('error', () => {})
  await assert.rejects(bus.ready(), /does not gossip.*nsqlookupd, such as 127\.0\.0\.1:4161/)
})

for (const [name, kind] of Object.entries(SETUPS).filter(([, { grows }]) => !grows)) {
  test(`${name}: consumers that start one after another all get the events that were waiting`, async () => {
    await preload()
    const process = new Process(SEED)
    await process.run(async () => {
      await using setup = await SimulatedSetup.start(process, kind)
      if (kind.layout === 'partitioned') {
        const admin = new Admin(setup.admin)
        await admin.setTopicSettings('shop', { partitions: 3 })
        admin.close()
      }
      await using bus = new EventBus({ connection: setup.queue })
      for (const order of ORDERS) await bus.publish('shop', order)
      await assert.rejects(bus.publish('shop', 0, { key: 'k' }), /the key orders nothing/)
      for (const channel of ['cache#ephemeral', 'billing', 'mail']) {
        const got: number[] = []
        bus.consume<number>('shop', channel, ({ data }) => void got.push(data), { concurrency: 12 })
        await bus.ready()
        await process.loop.sleep(30_000)
        assert.deepEqual(
          got.toSorted((a, b) => a - b),
          ORDERS,
          channel,
        )
      }
    })
  })
}

for (const [name, kind] of Object.entries(QUEUE_SETUPS).filter(([, { grows }]) => !grows)) {
  test(`${name}: an archiver that subscribes first leaves the waiting jobs and events`, async () => {
    await preload()
    const process = new Process(SEED)
    await process.run(async () => {
      await using setup = await SimulatedSetup.start(process, kind)
      await using bus = new EventBus({ connection: setup.queue })
      const got = { archive: [] as number[], jobs: [] as number[], events: [] as number[] }
      for (const topic of ['jobs', 'shop']) {
        if (kind.layout === 'partitioned') {
          const admin = new Admin(setup.admin)
          await admin.setTopicSettings(topic, { partitions: 3 })
          admin.close()
        }
        for (const order of ORDERS) await bus.publish(topic, order, { id: `order-${order}` })
        await using archiver = new Consumer({
          ...setup.client,
          topic,
          channel: 'archive',
          maxInFlight: 12,
          userAgent: 'nsq_to_file/1.3.0 tsq-client/1.0.0',
        })
        archiver.run(({ body }) => void got.archive.push(Number(body.toString())))
        await process.loop.sleep(30_000)
      }
      await using queue = new Queue<number>('jobs', { connection: setup.queue })
      queue.work(({ data }) => void got.jobs.push(data), { concurrency: 12 })
      bus.consume<number>('shop', 'mail', ({ data }) => void got.events.push(data), {
        concurrency: 12,
      })
      await process.loop.sleep(30_000)
      for (const list of Object.values(got)) list.sort((a, b) => a - b)
      const archive = ORDERS.flatMap((order) => [order, order])
      assert.deepEqual(got, { archive, jobs: ORDERS, events: ORDERS })
    })
  })

  test(`${name}: a topic's first queue gets the earlier jobs, whoever has subscribed first`, async () => {
    await preload()
    const process = new Process(SEED)
    await process.run(async () => {
      await using setup = await SimulatedSetup.start(process, kind)
      await using bus = new EventBus({ connection: setup.queue })
      for (const topic of ['audited', 'archived']) {
        if (kind.layout === 'partitioned') {
          const admin = new Admin(setup.admin)
          await admin.setTopicSettings(topic, { partitions: 3 })
          admin.close()
        }
        const got = { other: [] as number[], jobs: [] as number[], second: [] as number[] }
        const publish = (order: number) => bus.publish(topic, order, { id: `order-${order}` })
        for (const order of ORDERS.slice(0, 2)) await publish(order)
        await using archiver = new Consumer({
          ...setup.client,
          topic,
          channel: 'archive',
          maxInFlight: 12,
          userAgent: 'nsq_to_file/1.3.0 go-nsq/1.1.0',
        })
        if (topic === 'archived')
          archiver.run(({ body }) => void got.other.push(Number(body.toString())))
        else
          bus.consume<number>(topic, 'audit', ({ data }) => void got.other.push(data), {
            concurrency: 12,
          })
        await process.loop.sleep(20_000)
        for (const order of ORDERS.slice(2)) await publish(order)
        await process.loop.sleep(20_000)
        await using queue = new Queue<number>(topic, { connection: setup.queue })
        queue.work(({ data }) => void got.jobs.push(data), { concurrency: 12 })
        await process.loop.sleep(20_000)
        await using second = new Queue<number>(topic, {
          connection: setup.queue,
          channel: 'second',
        })
        second.on('warning', (message) =>
          assert.match(message, /now has channel second|not partitioned/),
        )
        second.work(({ data }) => void got.second.push(data), { concurrency: 12 })
        await process.loop.sleep(20_000)
        for (const list of Object.values(got)) list.sort((a, b) => a - b)
        assert.deepEqual(got, { other: ORDERS, jobs: ORDERS, second: [] }, topic)
      }
    })
  })
}
