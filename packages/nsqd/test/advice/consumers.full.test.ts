// Follows the advice that concerns consumers, on a broker in memory.

import assert from 'node:assert/strict'

import { testAdvice } from '@tsq/admin/testing'
import { type Consumer, MemoryBroker } from '@tsq/broker/testing'

import { monitored } from '../flow/support.ts'
import { findingsOf } from '../support/status.ts'

type Node = ReturnType<typeof monitored>

const KEYED = { order_by: 'json:/k' }
const lookAt =
  (...nodes: Node[]) =>
  () =>
    findingsOf(nodes)
const many = (count: number) => Array.from({ length: count }, () => 'm')

/** Lets a consumer finish all that it gets, and requires that nothing is left. */
function work({ broker, pass }: Node, consumer: Consumer, seconds = 10, each?: () => void): void {
  pass(seconds, () => {
    each?.()
    broker.run()
    for (const one of consumer.take()) consumer.finish(one)
  })
  assert.equal(consumer.channel.own.pendingCount, 0)
}

testAdvice('NO_CONSUMER.start', async (follow) => {
  const node = monitored()
  node.broker.channel('t', 'c')
  node.broker.pub('m')
  await follow(lookAt(node), () => work(node, node.broker.consume()))
})

testAdvice('NO_CONSUMER.feeds', async (follow) => {
  const node = monitored()
  const queues = [
    ['feeds.activities', 'apply'],
    ['feeds.fanout.high', 'write'],
  ] as const
  for (const [topic, channel] of queues) {
    node.broker.channel(topic, channel)
    node.broker.publishAndRun(topic, 'm')
  }
  assert.equal(node.status().match(/NO_CONSUMER feeds are not running/g)!.length, 2)
  assert.doesNotMatch(node.status(), /delete/)
  await follow(lookAt(node), () => {
    for (const [topic, channel] of queues) work(node, node.broker.subscribe(topic, channel))
  })
})

testAdvice('DELIVERY_STALLED.connect', async (follow) => {
  const [a, b] = [monitored(), monitored({}, 'b')]
  a.broker.channel('t', 'c')
  a.broker.pub('m')
  b.broker.consume()
  a.pass(100)
  await follow(lookAt(a, b), () => work(a, a.broker.consume()))
})

testAdvice('DELIVERY_STALLED.not_ready', async (follow) => {
  const node = monitored()
  const consumer = node.broker.consume('c', { readyCount: 0 })
  node.broker.pub('m')
  node.pass(70)
  await follow(lookAt(node), () => work(node, consumer, 10, () => consumer.setReady(1)))
})

testAdvice('DELIVERY_STALLED.unanswered', async (follow) => {
  const node = monitored()
  const hasty = node.broker.consume('c', { msgTimeoutMs: 7_000 })
  node.broker.pub('m')
  node.pass(80)
  await follow(lookAt(node), () => {
    hasty.leave()
    const patient = node.broker.consume('c', { msgTimeoutMs: 60_000 })
    node.pass(30)
    work(node, patient)
  })
})

testAdvice('DELIVERY_STALLED.disconnecting', async (follow) => {
  const node = monitored()
  for (let i = 0; i < 10; i++) {
    const crashing = node.broker.consume()
    node.pass(8, () => node.broker.pub('m'))
    crashing.leave()
  }
  await follow(lookAt(node), () => work(node, node.broker.consume(), 200))
})

testAdvice('DELIVERY_STALLED.retrying', async (follow) => {
  const node = monitored()
  const consumer = node.broker.consume('c', { readyCount: 1 })
  node.broker.pub('1', '2')
  node.pass(20, () => consumer.requeue(consumer.newest, 0))
  await follow(lookAt(node), () => work(node, consumer))
})

testAdvice('DELIVERY_STALLED.busy', async (follow) => {
  const node = monitored()
  node.broker.consume('c', { readyCount: 1 })
  node.broker.pub('1', '2')
  node.pass(20)
  await follow(lookAt(node), () => {
    node.broker.consume()
    node.pass(1)
  })
})

testAdvice('DELIVERY_STALLED.busy_key', async (follow) => {
  const node = monitored(KEYED)
  const consumer = node.broker.consume()
  node.broker.pub('{"k":1}', '{"k":1}')
  node.pass(20)
  await follow(lookAt(node), () => work(node, consumer))
})

testAdvice('FALLING_BEHIND.backoff', async (follow) => {
  const node = monitored({ max_attempts: 1 })
  const consumer = node.broker.consume('c', { readyCount: 1 })
  const traffic = () => node.broker.pub('m')
  for (let i = 0; i < 45; i++) {
    traffic()
    consumer.setReady(0)
    if (i % 10 === 0) consumer.requeue(consumer.newest, 0)
    else consumer.finish(consumer.newest)
    node.pass(7, traffic)
    consumer.setReady(1)
    node.broker.run()
  }
  await follow(lookAt(node), () => {
    consumer.take()
    consumer.finish(consumer.newest)
    consumer.setReady(1_000)
    work(node, consumer, 10, traffic)
  })
})

testAdvice('DELIVERY_STALLED.backoff', async (follow) => {
  const [a, b] = [monitored(), monitored({}, 'b')]
  const failing = a.broker.consume('c', { readyCount: 1 })
  const idle = b.broker.consume('c', { readyCount: 0 })
  for (const node of [a, b]) node.broker.pub('1', '2')
  a.pass(5)
  failing.setReady(0)
  failing.requeue(failing.take()[0]!, 0)
  for (const node of [a, b]) node.pass(30)
  await follow(lookAt(a, b), () => {
    for (const consumer of [failing, idle]) consumer.setReady(10)
    work(a, failing)
    work(b, idle)
  })
})

testAdvice('FALLING_BEHIND.consumers', async (follow) => {
  const node = monitored()
  const consumer = node.broker.consume('c', { readyCount: 1 })
  const traffic = () => {
    node.broker.pub('1', '2')
    consumer.finish(consumer.newest)
  }
  node.pass(310, traffic)
  await follow(lookAt(node), () => {
    const added = node.broker.consume()
    node.pass(10, () => {
      traffic()
      added.finishAll()
    })
  })
})

for (const [id, channel] of [
  ['MESSAGES_DISCARDED.limit', 'c'],
  ['MESSAGES_DISCARDED.ephemeral', 'c#ephemeral'],
] as const) {
  testAdvice(id, async (follow) => {
    const node = monitored({ max_depth: 2, when_full: 'drop_oldest' })
    node.broker.consume(channel, { readyCount: 0 })
    node.pass(5, () => node.broker.pub('m'))
    await follow(lookAt(node), () =>
      work(node, node.broker.consume(channel), 3_610, () => node.broker.pub('m')),
    )
  })
}

testAdvice('MESSAGES_DISCARDED.ttl', async (follow) => {
  const node = monitored({ ttl: '5s' })
  node.broker.channel('t', 'c')
  node.broker.pub('m')
  node.pass(120)
  await follow(lookAt(node), () =>
    work(node, node.broker.consume(), 3_610, () => node.broker.pub('m')),
  )
})

testAdvice('MESSAGES_DISCARDED.sampling', async (follow) => {
  const node = monitored()
  const sampler = node.broker.consume('c', { sampleRate: 10 })
  work(node, sampler, 10, () => node.broker.mpub(many(10)))
  assert.match(node.status(), /^notice MESSAGES_DISCARDED .*sample rate has skipped them.*$/)
  await follow(lookAt(node), () => {
    sampler.leave()
    work(node, node.broker.consume(), 3_610, () => node.broker.pub('m'))
  })
})

testAdvice('MESSAGES_DISCARDED.attempts', async (follow) => {
  const node = monitored({ max_attempts: 1 })
  const consumer = node.broker.consume('c#ephemeral')
  node.broker.pub('m')
  node.pass(5, () => consumer.take().forEach((one) => consumer.requeue(one, 0)))
  await follow(lookAt(node), () => work(node, consumer, 3_610, () => node.broker.pub('m')))
})

testAdvice('MESSAGES_DISCARDED.dead', async (follow) => {
  const node = monitored({ max_attempts: 1, max_dead: 1 })
  const consumer = node.broker.consume()
  const fail = (): void => {
    node.broker.pub('m')
    for (const one of consumer.take()) consumer.requeue(one, 0)
  }
  node.pass(40, fail)
  await follow(lookAt(node), () => {
    node.broker.t.changeSettings({ max_dead: 1_000 })
    node.pass(120, fail)
  })
})

testAdvice('MESSAGES_DISCARDED.disk', async (follow) => {
  const before = new MemoryBroker({ maxBytesPerFile: 4_096 })
  before.consume()
  while (before.segments().length < 3) before.pub('x'.repeat(500))
  await before.close()
  const { files } = before
  const file = files.allFiles().find((one) => one.endsWith('.log'))!
  files.put(file, Buffer.from(files.readWhole(file)!).fill(0, 300, 310))
  const node = monitored({}, 'a', new MemoryBroker({}, files))
  const consumer = node.broker.consume()
  work(node, consumer)
  await follow(lookAt(node), () => work(node, consumer, 3_610, () => node.broker.pub('m')))
})

testAdvice('ORDER_AT_RISK.prefetch', async (follow) => {
  const node = monitored(KEYED)
  /** One handler, which takes 20 s for each message. */
  const handle = (readyCount: number, rounds: number) => {
    const consumer = node.broker.consume('c', { readyCount })
    node.broker.mpub(many(rounds).map((_, k) => `{"k":${k}}`))
    for (let i = 0; i < rounds; i++) {
      node.pass(20)
      consumer.finish(consumer.deliveries[i]!)
    }
    work(node, consumer)
    consumer.leave()
  }
  handle(100, 5)
  await follow(lookAt(node), () => handle(1, 185))
})

testAdvice('DRAINING.consume', async (follow) => {
  const node = monitored()
  const consumer = node.broker.consume()
  node.broker.pub('m')
  node.broker.isDraining = true
  const volume = { free: 1e12, size: 1e12 }
  // A drained node exits once it has no messages.
  const look = () =>
    findingsOf(consumer.channel.own.pendingCount === 0 ? [] : [{ ...node, volume }])
  await follow(look, () => work(node, consumer))
})
