import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import type { Consumer } from '../../src/consumer/consumer.ts'
import type { Message } from '../../src/consumer/message.ts'
import {
  consumerOf,
  deliver,
  finalCommands,
  gate,
  id,
  unread,
  WITH_FLAGS,
} from '../support/consumers.ts'
import { FakeNsqd } from '../support/fake-nsqd.ts'

/** Longer than the test runner waits, so a test that runs into this timeout fails. */
const NEVER = { closeTimeoutMs: 3_600_000 }

function received(fake: FakeNsqd, consumer: Consumer, count: number): Promise<void> {
  return fake.until(() => consumer.stats.messagesReceived === count, 'the messages')
}

void test('close starts no handler, returns unread messages after CLS, and waits for the running handler', async () => {
  await using fake = await FakeNsqd.start({
    ...WITH_FLAGS,
    onCommand: ({ name }) => name === 'CLS',
  })
  const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 4, concurrency: 1 })
  const work = gate()
  const started = gate()
  consumer.run(() => {
    started.open()
    return work.opened
  })
  await deliver(fake, 3)
  await Promise.all([received(fake, consumer, 3), started.opened])
  const closing = consumer.close()
  assert.equal(consumer.close(), closing)
  // This one was in transit.
  fake.last.message('3')
  fake.last.respond('CLOSE_WAIT')
  await fake.until(() => fake.commands.includes(unread(3)), 'the late message')
  work.open()
  await closing
  assert.deepEqual(await finalCommands(fake), [
    'CLS',
    unread(1),
    unread(2),
    unread(3),
    `FIN ${id(0)}`,
  ])
  assert.equal(consumer.stats.connections, 0)
  assert.throws(() => consumer.run(() => {}), { code: 'ERR_CLOSED' })
})

void test('close stops waiting for a handler after closeTimeoutMs', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, { maxInFlight: 2, concurrency: 1, closeTimeoutMs: 0 })
  const work = gate()
  const started = gate()
  consumer.run(() => {
    started.open()
    return work.opened
  })
  await deliver(fake, 2)
  await Promise.all([received(fake, consumer, 2), started.opened])
  await consumer.close()
  work.open()
  assert.deepEqual(await finalCommands(fake), ['CLS', `REQ ${id(1)} 0 uncounted`])
})

for (const when of ['has finished its message', 'has lost its connection']) {
  void test(`close waits for a handler that ${when}`, async () => {
    await using fake = await FakeNsqd.start()
    const consumer = consumerOf(fake, NEVER).on('error', () => {})
    const started = gate()
    let hasEnded = false
    consumer.run(async (message) => {
      if (when === 'has finished its message') message.finish()
      else fake.last.destroy()
      started.open()
      await fake.until(() => fake.sessions[0]!.isClosed, 'a closed connection')
      await sleep(20)
      hasEnded = true
    })
    await deliver(fake, 1)
    await started.opened
    await consumer.close()
    assert.equal(hasEnded, true)
  })
}

const CLOSING_HANDLERS: Record<string, (close: () => Promise<void>) => Promise<unknown>> = {
  'at once': (close) => close(),
  'after other work': async (close) => {
    await setImmediate()
    await close()
  },
  'in a callback of then': (close) => sleep(1).then(close),
  'deep in awaited functions': async (close) => {
    const descend = async (depth: number): Promise<void> => {
      await setImmediate()
      await (depth === 0 ? close() : descend(depth - 1))
    }
    await Promise.all([descend(20), sleep(1)])
  },
}

for (const [how, closeFrom] of Object.entries(CLOSING_HANDLERS)) {
  void test(`a handler can await close ${how}`, async () => {
    await using fake = await FakeNsqd.start()
    const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 2 })
    const order: string[] = []
    const closed = new Promise<void>((resolve) => consumer.on('close', resolve))
    consumer.run(async (message) => {
      if (message.text() === 'm1') await closeFrom(() => consumer.close())
      else await fake.until(() => fake.commands.includes('CLS'), 'CLS').then(() => sleep(30))
      order.push(message.text())
    })
    await deliver(fake, 2)
    await closed
    assert.deepEqual(order, ['m0', 'm1'])
    assert.deepEqual(await finalCommands(fake), ['CLS', `FIN ${id(0)}`, `FIN ${id(1)}`])
  })
}

void test('two handlers that await close do not wait for each other', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 2 })
  consumer.run(async (message) => {
    await received(fake, consumer, 2)
    await setImmediate()
    if (message.text() === 'm0') message.finish()
    await consumer.close()
  })
  await deliver(fake, 2)
  assert.equal((await finalCommands(fake)).filter((line) => line.startsWith('FIN')).length, 2)
  await consumer.close()
})

void test('close ends a connection whose SUB is unanswered', async () => {
  await using fake = await FakeNsqd.start({ onCommand: ({ name }) => name === 'SUB' })
  const consumer = consumerOf(fake, NEVER)
  consumer.run(() => {})
  await fake.until(() => fake.commands.length === 1, 'SUB')
  await consumer.close()
  assert.deepEqual(await finalCommands(fake), [])
})

void test('leaving a loop returns the unread messages', async () => {
  await using fake = await FakeNsqd.start(WITH_FLAGS)
  const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 3 })
  void deliver(fake, 3)
  for await (const message of consumer) {
    await received(fake, consumer, 3)
    message.finish()
    break
  }
  assert.deepEqual(await finalCommands(fake), [`FIN ${id(0)}`, 'CLS', unread(1), unread(2)])
})

void test('a loop gets no message after close', async () => {
  await using fake = await FakeNsqd.start(WITH_FLAGS)
  const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 2 })
  void deliver(fake, 2)
  for await (const message of consumer) {
    await received(fake, consumer, 2)
    void consumer.close()
    message.finish()
  }
  assert.deepEqual(await finalCommands(fake), ['CLS', unread(1), `FIN ${id(0)}`])
})

void test("a loop's body can await close, and answer its message afterwards", async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, NEVER)
  void deliver(fake, 1)
  for await (const message of consumer) {
    await consumer.close()
    message.finish()
  }
  assert.deepEqual(await finalCommands(fake), ['CLS', `FIN ${id(0)}`])
})

void test("close from elsewhere waits for a loop's body", async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, NEVER)
  let inFlightAtClose: Promise<number> | undefined
  void deliver(fake, 1)
  for await (const message of consumer) {
    setTimeout(() => {
      inFlightAtClose = consumer.close().then(() => consumer.stats.messagesInFlight)
    })
    await sleep(100)
    message.finish()
  }
  assert.equal(await inFlightAtClose, 0)
})

void test('an error in a loop does not wait for closeTimeoutMs, and its message is requeued', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, NEVER)
  void deliver(fake, 1)
  await assert.rejects(async () => {
    for await (const message of consumer) message.json()
  }, SyntaxError)
  assert.deepEqual(await finalCommands(fake), ['CLS', `REQ ${id(0)} 0`])
})

void test('any other error in a loop is prompt too, and close then requeues its message', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 2 })
  void deliver(fake, 2)
  await assert.rejects(async () => {
    for await (const message of consumer) {
      if (message.id === id(1)) throw new RangeError('failed')
      message.finish()
    }
  }, RangeError)
  await consumer.close()
  assert.deepEqual(await finalCommands(fake), [`FIN ${id(0)}`, 'CLS', `REQ ${id(1)} 0`])
})

void test('a loop can pass on its first message and break', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, NEVER)
  let first: Message | undefined
  void deliver(fake, 1)
  for await (first of consumer) break
  first!.finish()
  assert.deepEqual(await finalCommands(fake), ['CLS', `FIN ${id(0)}`])
})

void test('a loop that has finished earlier messages can pass on its last one and break', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 2 })
  let last: Message | undefined
  void deliver(fake, 2)
  for await (last of consumer) {
    if (last.id === id(1)) break
    last.finish()
  }
  last!.finish()
  assert.deepEqual(await finalCommands(fake), [`FIN ${id(0)}`, 'CLS', `FIN ${id(1)}`])
})

void test('close requeues the first message of a loop that has exited', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, NEVER)
  void deliver(fake, 1)
  for await (const _ of consumer) break
  await consumer.close()
  assert.equal(consumer.stats.connections, 0)
  assert.deepEqual(await finalCommands(fake), ['CLS', `REQ ${id(0)} 0`])
})

void test('leaving a loop waits for every message that it has passed to a task', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 2 })
  let count = 0
  void deliver(fake, 2)
  for await (const message of consumer) {
    const isLast = ++count === 2
    setTimeout(() => message.finish(), isLast ? 700 : 10)
    if (isLast) break
  }
  assert.equal(consumer.stats.messagesFinished, 2)
})

void test('leaving a loop at its first message waits longer if it may have started a task', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 2 })
  void deliver(fake, 1)
  for await (const message of consumer) {
    setTimeout(() => message.finish(), 700)
    break
  }
  assert.equal(consumer.stats.messagesFinished, 1)
})

const NOT_AWAITING: Record<string, (shutDown: () => Promise<void>) => unknown> = {
  'at once': (shutDown) => void shutDown(),
  'after other work': (shutDown) => setImmediate().then(() => void shutDown()),
  'and gives up waiting': (shutDown) => Promise.race([shutDown(), sleep(1)]),
}

for (const [how, start] of Object.entries(NOT_AWAITING)) {
  for (const kind of ['handler', 'loop']) {
    void test(`close waits for a ${kind} that only starts it ${how}`, async () => {
      await using fake = await FakeNsqd.start()
      const consumer = consumerOf(fake, NEVER)
      const closed = gate()
      const order: string[] = []
      const shutDown = async (): Promise<void> => {
        await consumer.close()
        order.push('closed')
        closed.open()
      }
      const handle = async (message: Message): Promise<void> => {
        await start(shutDown)
        await sleep(100)
        order.push('handled')
        message.finish()
      }
      void deliver(fake, 1)
      if (kind === 'handler') consumer.run(handle)
      else for await (const message of consumer) await handle(message)
      await closed.opened
      assert.deepEqual(order, ['handled', 'closed'])
    })
  }
}

void test('a handler can start close and await it later', async () => {
  await using fake = await FakeNsqd.start()
  const consumer = consumerOf(fake, NEVER)
  consumer.run(async () => {
    const closing = consumer.close()
    await sleep(60)
    await closing
  })
  await deliver(fake, 1)
  assert.deepEqual(await finalCommands(fake), ['CLS', `FIN ${id(0)}`])
})

for (const kind of ['handler', 'batch', 'task of a loop']) {
  void test(`with except, a ${kind} waits for the others only, from any callback`, async () => {
    await using fake = await FakeNsqd.start()
    const consumer = consumerOf(fake, { ...NEVER, maxInFlight: 4 })
    const handle = async (message: Message): Promise<void> => {
      await fake.until(() => consumer.stats.messagesReceived === 4, 'all messages')
      if (message.id !== id(1)) await sleep(60)
      else await new Promise((end) => setTimeout(() => end(consumer.close({ except: message }))))
      message.finish()
    }
    const delivered = deliver(fake, 4)
    if (kind === 'handler') consumer.run(handle)
    else if (kind === 'batch')
      consumer.runBatch((all) => handle(all[1]!), { size: 2, waitMs: 9_000 })
    else for await (const message of consumer) void handle(message)
    await delivered
    const commands = await finalCommands(fake)
    assert.ok(commands.indexOf(`FIN ${id(1)}`) > commands.indexOf(`FIN ${id(3)}`), String(commands))
    assert.equal(commands.length, 5)
    assert.throws(() => consumer.close({ except: 'm' as never }), { code: 'ERR_ARGUMENT' })
  })
}

for (const when of ['in its body', 'after leaving']) {
  void test(`a loop that closes all consumers ${when} waits for another loop of its function`, async () => {
    await using first = await FakeNsqd.start()
    await using second = await FakeNsqd.start()
    const consumers = [consumerOf(first, NEVER), consumerOf(second, NEVER)]
    const started = gate()
    const order: string[] = []
    const closeAll = async (): Promise<void> => {
      await started.opened
      await Promise.all(consumers.map((consumer) => consumer.close()))
      order.push('closed')
    }
    async function work(consumer: Consumer): Promise<void> {
      const isFirst = consumer === consumers[0]
      for await (const message of consumer) {
        if (!isFirst) {
          started.open()
          await sleep(200)
          order.push('handled')
        } else if (when === 'in its body') {
          await closeAll()
        }
        message.finish()
        if (isFirst) break
      }
      if (isFirst && when === 'after leaving') await closeAll()
    }
    await Promise.all([...consumers.map(work), deliver(first, 1), deliver(second, 1)])
    assert.deepEqual(order, ['handled', 'closed'])
  })
}
