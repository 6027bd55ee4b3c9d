import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicPart } from '@tsq/broker'

import { monitored } from './support.ts'

test('consumers without RDY are a notice, then an error, and nothing once they consume', () => {
  const { broker, pass, status } = monitored()
  const consumer = broker.consume('c', { readyCount: 0 })
  broker.pub('1', '2')
  pass(9)
  assert.equal(status(), '')
  pass(11)
  assert.match(
    status(),
    /^notice DELIVERY_STALLED channel c of t .* on a for 15 s, now 2 .*RDY 0.*$/,
  )
  pass(45)
  assert.match(status(), /^error DELIVERY_STALLED .*RDY 0.*$/)
  consumer.setReady(1)
  broker.run()
  consumer.finish(consumer.newest)
  assert.equal(status(), '')
})

for (const hasChannel of [true, false]) {
  test(`a node that the consumers miss is named, ${hasChannel ? 'with' : 'without'} the channel`, () => {
    const [a, b] = [monitored(), monitored({}, 'b')]
    if (hasChannel) a.broker.channel('t', 'c')
    a.broker.pub('1')
    a.pass(80)
    assert.match(a.status(b), /^notice NO_CONSUMER .*$/)
    b.broker.consume()
    assert.match(a.status(b), /^notice DELIVERY_STALLED .*$/, 'discovery may take this long')
    a.pass(20)
    assert.match(
      a.status(b),
      /^error DELIVERY_STALLED .* on a for .*on other nodes.*discovery.* lists this node.*$/,
    )
  })
}

test('a long job is a notice until its message times out', () => {
  const { broker, pass, status } = monitored()
  broker.consume('c', { readyCount: 1, msgTimeoutMs: 200_000 })
  broker.pub('1', '2')
  pass(190)
  assert.match(status(), /^notice DELIVERY_STALLED .*busy.*$/)
  pass(20)
  assert.match(status(), /^error DELIVERY_STALLED .*time out.*$/)
})

test('messages that keep timing out are an error even if all are in flight', () => {
  const { broker, pass, status } = monitored()
  broker.consume('c', { msgTimeoutMs: 7_000 })
  broker.pub('1')
  pass(80)
  assert.match(status(), /^error DELIVERY_STALLED .*time out.*$/)
})

for (const readyCount of [1, 100]) {
  test(`a consumer that keeps crashing is an error until one finishes, with RDY ${readyCount}`, () => {
    const { broker, pass, status } = monitored({ count_requeues: 'no' })
    for (let i = 0; i < 20; i++) {
      const consumer = broker.consume('c', { readyCount })
      pass(4, () => broker.pub('m'))
      const whileConnected = status()
      consumer.leave()
      pass(4)
      if (i < 7) assert.doesNotMatch(whileConnected + status(), /error/)
      if (i < 17) continue
      for (const text of [whileConnected, status()])
        assert.match(text, /^error DELIVERY_STALLED .*keep disconnecting.*$/m)
    }
    const fixed = broker.consume()
    pass(6, () => {
      broker.pub('m')
      fixed.finishAll()
    })
    assert.doesNotMatch(status(), /error/)
  })
}

test('a deploy during a long job, and restarts between finished messages, are no error', () => {
  const { broker, pass, status } = monitored()
  const settings = { readyCount: 1, msgTimeoutMs: 900_000 }
  broker.mpub(Array.from({ length: 50 }, () => 'm'))
  for (const seconds of [20, 200, 100]) {
    const consumer = broker.consume('c', settings)
    broker.run()
    pass(seconds, () => assert.doesNotMatch(status(), /error/))
    consumer.leave()
  }
  for (let i = 0; i < 10; i++) {
    const consumer = broker.consume('c', settings)
    pass(1)
    consumer.finish(consumer.newest)
    pass(10, () => assert.doesNotMatch(status(), /error/))
    consumer.leave()
  }
})

test('a consumer that backs off is a notice, unless it never resumes', () => {
  const { broker, pass, status } = monitored()
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.pub('1', '2')
  consumer.setReady(0)
  consumer.requeue(consumer.newest, 0)
  pass(120)
  assert.match(status(), /^notice DELIVERY_STALLED .*requeue.*$/)
  pass(60)
  assert.match(status(), /^error DELIVERY_STALLED .*RDY 0.*$/)
})

for (const [attempts, expected] of [
  [0, /^error DELIVERY_STALLED .*key is blocked.*$/],
  [500, /^notice DELIVERY_STALLED .*same key.*keeps failing.*$/],
] as const) {
  test(`a failing key is found while others move, with max_attempts=${attempts}`, () => {
    const { broker, pass, status } = monitored({ order_by: 'json:/k', max_attempts: attempts })
    const consumer = broker.consume()
    broker.pub('{"k":"bad"}', '{"k":"bad"}')
    pass(70, () => {
      broker.pub('{"k":"good"}')
      for (const one of consumer.take()) {
        if (one.body.includes('bad')) consumer.requeue(one, 3_000)
        else consumer.finish(one)
      }
    })
    assert.match(status(), expected)
  })
}

test('a rate is a notice', () => {
  const { broker, pass, status } = monitored({ rate: 1 })
  const consumer = broker.consume()
  broker.mpub(Array.from({ length: 200 }, () => 'm'))
  pass(100, () => consumer.finishAll())
  assert.match(status(), /^notice DELIVERY_STALLED .*rate=0$/)
})

test('a pause is reported once, and its time does not count afterwards', () => {
  const { broker, pass, status } = monitored()
  broker.consume('c', { readyCount: 0 })
  broker.t.setChannelPaused(broker.c, true)
  broker.pub('1')
  pass(100)
  assert.match(status(), /^notice PAUSED .*$/)
  broker.t.setChannelPaused(broker.c, false)
  assert.equal(status(), '')
})

test('a deferred message does not wait before it is due', () => {
  const { broker, pass, status } = monitored()
  broker.consume('c', { readyCount: 0 })
  broker.dpub('1', 100_000)
  pass(103)
  assert.equal(status(), '')
})

test('a backlog that moves is reported only after growing for five minutes', () => {
  const { broker, pass, status } = monitored()
  const consumer = broker.consume('c', { readyCount: 1 })
  const work = () => {
    broker.pub('1', '2')
    consumer.finish(consumer.newest)
  }
  pass(290, work)
  assert.equal(status(), '')
  pass(20, work)
  assert.match(status(), /^notice FALLING_BEHIND .*$/)
})

test('a long job that a deploy has interrupted does not count as a failing key', () => {
  const { broker, pass, status } = monitored({ order_by: 'json:/k' })
  const old = broker.consume()
  broker.pub('{"k":1}', '{"k":1}')
  broker.c.unsubscribe(old)
  broker.consume('c', { msgTimeoutMs: 200_000 })
  pass(190)
  assert.match(status(), /^notice DELIVERY_STALLED .*same key.*$/)
  pass(20)
  assert.match(status(), /^error DELIVERY_STALLED .*key is blocked.*\nnotice ORDER_AT_RISK .*$/)
})

test('handlers that fail every message are an error, unless they postpone it', () => {
  const { broker, pass, status } = monitored()
  const consumer = broker.consume('c', { readyCount: 1 })
  broker.mpub(Array.from({ length: 20 }, () => 'm'))
  const failAndBackOff = (seconds: number) => {
    consumer.setReady(0)
    consumer.requeue(consumer.newest, 90_000)
    pass(seconds)
    consumer.setReady(1)
    broker.run()
  }
  for (const seconds of [2, 4, 8, 16, 40]) failAndBackOff(seconds)
  assert.match(status(), /^notice DELIVERY_STALLED .*requeue.*$/)
  failAndBackOff(120)
  assert.match(status(), /^error DELIVERY_STALLED .*keep requeuing.* count_requeues=no$/)
  broker.t.changeSettings({ count_requeues: 'no' })
  assert.match(status(), /^notice DELIVERY_STALLED .*requeue.*$/)
})

test('a consumer that fails and backs off on all nodes is one error, which counts every backlog', () => {
  const nodes = ['a', 'b', 'c'].map((name) => monitored({}, name))
  const consumers = nodes.map(({ broker }) => broker.consume('c', { readyCount: 0 }))
  for (const { broker, pass } of nodes) {
    broker.mpub(Array.from({ length: 100 }, () => 'm'))
    pass(5)
  }
  // After each pause, the consumer tries one message of one node.
  for (const i of [0, 0, 0, 1]) {
    const consumer = consumers[i]!
    consumer.setReady(1)
    nodes[i]!.broker.run()
    consumer.setReady(0)
    consumer.requeue(consumer.newest, 600_000)
    for (const { pass } of nodes) pass(40)
  }
  assert.match(
    nodes[0]!.status(...nodes.slice(1)),
    /^error DELIVERY_STALLED .* on a, b and c .* 296 messages failed or waiting.*handlers fail.*$/,
  )
})

test('a consumer that hangs stays an error once nsqd has disconnected it, until another one works', () => {
  const { broker, pass, status } = monitored()
  const hung = broker.consume('c', { readyCount: 1, msgTimeoutMs: 60_000 })
  broker.pub('1', '2')
  pass(120)
  broker.c.unsubscribe(Object.assign(hung, { isSilent: true }))
  pass(300)
  assert.match(status(), /^error DELIVERY_STALLED .*time out/)
  const next = broker.consume()
  pass(2, () => next.finishAll())
  assert.equal(status(), '')
})

test('a consumer that hangs is an error until it is gone, and its successor starts afresh', () => {
  const { broker, pass, status } = monitored()
  const hung = broker.consume('c', { readyCount: 1, msgTimeoutMs: 60_000 })
  broker.pub('1', '2')
  pass(120)
  assert.match(status(), /^error DELIVERY_STALLED .*time out/)
  broker.c.unsubscribe(hung)
  assert.match(status(), /^notice NO_CONSUMER .*$/)
  pass(300)
  const next = broker.consume('c', { readyCount: 0 })
  assert.equal(status(), '')
  next.setReady(2)
  pass(2, () => next.finishAll())
  assert.equal(status(), '')
})

for (const settings of [
  { max_attempts: 5 },
  { max_attempts: 10, retry: '1s..10m' },
  { max_attempts: 1 },
  { retry: '10m..1h' },
]) {
  for (const how of ['requeue', 'timeout'] as const) {
    test(`a ${how} of every message is an error with ${JSON.stringify(settings)}, until one succeeds`, () => {
      const { broker, pass, status } = monitored(settings)
      const consumer = broker.consume('c', { msgTimeoutMs: 2_000 })
      const fail = () => {
        broker.pub('m')
        if (how === 'timeout') return
        for (let i = 0; i < 5; i++) {
          for (const one of consumer.take()) consumer.requeue(one, 0)
          broker.run()
        }
      }
      pass(55, fail)
      assert.doesNotMatch(status(), /error/)
      pass(20, fail)
      const why = how === 'requeue' ? 'keep requeuing' : 'time out'
      assert.match(status(), new RegExp(`^error DELIVERY_STALLED channel c of t .*${why}`))
      assert.equal(status().match(/DELIVERY_STALLED/g)!.length, 1)
      broker.pub('good')
      consumer.finish(consumer.deliveries.find(({ body }) => body === 'good')!)
      assert.doesNotMatch(status(), /error/)
    })
  }
}

test('a client that gives up on every message makes no progress', () => {
  const { broker, pass, status } = monitored()
  const consumer = broker.consume('c', { mayDiscard: true })
  pass(80, () => {
    broker.pub('m')
    for (const one of consumer.take()) {
      if (one.attempts > 5) consumer.finish(one)
      else consumer.requeue(one, 500)
    }
  })
  assert.match(status(), /^error DELIVERY_STALLED .*keep requeuing/)
})

test('failures are no error if they are of two messages, among successes, or postpone work', () => {
  const twice = monitored({ retry: '1s..10s' })
  const retrying = twice.broker.consume()
  twice.broker.pub('1', '2')
  twice.pass(300, () => retrying.take().forEach((one) => retrying.requeue(one, 0)))
  assert.doesNotMatch(twice.status(), /error/)

  const mostly = monitored({ max_attempts: 1 })
  const picky = mostly.broker.consume()
  for (let i = 0; i < 300; i++) {
    mostly.pass(1, () => mostly.broker.pub('m'))
    if (i % 40 === 0) picky.finishAll()
    else picky.take().forEach((one) => picky.requeue(one, 0))
    assert.doesNotMatch(mostly.status(), /error/)
  }

  const later = monitored({ count_requeues: 'no' })
  const postponing = later.broker.consume()
  later.pass(100, () => {
    later.broker.pub('m')
    for (const one of postponing.take()) postponing.requeue(one, 600_000)
  })
  assert.doesNotMatch(later.status(), /error/)
})

test('failures stay an error while their retries are pending, and for a minute once they are dead', () => {
  for (const [settings, expected] of [
    [{ retry: '10m..1h' }, /^error/],
    [{ max_attempts: 1 }, /^notice DEAD_LETTERS .*$/],
  ] as const) {
    const { broker, pass, status } = monitored(settings)
    const consumer = broker.consume()
    pass(80, () => {
      broker.pub('m')
      consumer.requeue(consumer.newest, 0)
    })
    pass(70)
    assert.match(status(), expected)
  }
})

test('a stopped delivery says what it waits for, and is an error unless that is a handler', () => {
  const rows: [(part: TopicPart) => void, RegExp][] = [
    [({ gate }) => gate.beginReplacement(), /^error .*a message is being replaced.*$/],
    [({ gate }) => gate.setHandingOver(true), /^notice .*messages in flight are finished.*$/],
    [(part) => part.suspendFanout(), /^error .*which channels the topic has.*$/],
  ]
  for (const [stop, expected] of rows) {
    const { broker, pass, status } = monitored({ finish_on_shutdown: true })
    broker.consume()
    stop(broker.find('t')!.own)
    broker.pub('1')
    pass(70)
    assert.match(status(), expected)
  }
})

test('a few successes do not hide that most deliveries fail', () => {
  const { broker, pass, status } = monitored({ max_attempts: 1 })
  const consumer = broker.consume()
  const work = (failures: number) => () => {
    for (let i = 0; i <= failures; i++) {
      broker.pub('m')
      if (i < failures) consumer.requeue(consumer.newest, 0)
      else consumer.finish(consumer.newest)
    }
  }
  pass(70, work(4))
  assert.match(status(), /^notice DELIVERY_STALLED .*most of its deliveries fail/m)
  pass(120, work(1))
  assert.doesNotMatch(status(), /DELIVERY_STALLED/)
})

for (const settings of [{ rate: '10/h' }, { retry: '10m..1h' }]) {
  test(`a burst of failures is reported while ${Object.keys(settings)[0]} delays the next`, () => {
    const { broker, pass, status } = monitored(settings)
    const consumer = broker.consume()
    broker.mpub(Array.from({ length: 20 }, () => 'm'))
    pass(90, () => consumer.take().forEach((one) => consumer.requeue(one, 0)))
    assert.match(status(), /^notice DELIVERY_STALLED .*deliveries fail/m)
  })
}

test('one timeout is no lasting error for a channel that waits for its quota', () => {
  const { broker, pass, status } = monitored({ rate: '1/h' })
  broker.consume('c', { msgTimeoutMs: 20_000 })
  broker.pub('1', '2')
  pass(90)
  assert.match(status(), /^notice DELIVERY_STALLED .*its rate.*$/)
})

test('failures whose retries are pending are not blamed on consumers that are gone', () => {
  const { broker, pass, status } = monitored({ retry: '10m..1h' })
  const consumer = broker.consume()
  pass(80, () => {
    broker.pub('m')
    consumer.requeue(consumer.newest, 0)
  })
  consumer.leave()
  pass(70)
  assert.equal(status(), '')
})
