import assert from 'node:assert/strict'
import { suite, test } from 'node:test'

import { peekChannel } from '../../src/peek/peek.ts'
import { doAll } from '../../src/base/steps.ts'
import type { MemoryFiles } from '../../src/in-memory/memory-files.ts'
import { decodeState } from '../../src/storage/stored-state.ts'
import { freshFiles, ManualBroker } from '../support/manual-broker.ts'
import { Consumer } from '../support/consumer.ts'
import { FaultyFiles, noSpace } from '../support/faulty-files.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

const STATE = '/data/topics/t/topic.json'

/** Publishes plain messages and messages with headers alternately. */
function publishMixed(broker: MemoryBroker, count: number): void {
  for (let i = 0; i < count; i++) {
    if (i % 2 === 0) broker.publish('t', `plain ${i}`)
    else broker.publish('t', `headed ${i}`, 0, { n: i })
  }
  broker.run()
}

function versionOf(files: MemoryFiles): number | undefined {
  return decodeState(files.readWhole(STATE))?.version
}

function received(consumer: Consumer): string[] {
  return consumer.take().map(({ body, headers }) => (headers ?? '') + body)
}

/** Records the bytes that it receives. */
class ByteConsumer extends Consumer {
  readonly bytes: Buffer[] = []

  override deliver(...[frames, count, lender]: Parameters<Consumer['deliver']>): void {
    this.bytes.push(Buffer.from(frames))
    super.deliver(frames, count, lender)
  }
}

/** An id as hexadecimal digits of its characters. */
function id(sequence: number): string {
  return Buffer.from(`014001000000000${sequence}`).toString('hex')
}

/** What a consumer receives of the mixed messages. */
function expectedMessages(takesHeaders: boolean): string[] {
  return Array.from({ length: 20 }, (_, i) => {
    if (i % 2 === 0) return `plain ${i}`
    return takesHeaders ? `{"n":${i}}headed ${i}` : `headed ${i}`
  })
}

void suite('messages with headers', () => {
  void test('have exactly these bytes for subscribers that accept headers, and are plain for others', () => {
    const broker = new MemoryBroker({ nodeId: 5 })
    const withHeaders = new ByteConsumer(broker.channel('t', 'with-headers'), {
      takesHeaders: true,
    })
    const plain = new ByteConsumer(broker.channel('t', 'plain'))
    for (let i = 0; i < 5; i++) broker.publish('t', 'x')
    broker.publish('t', 'hi')
    broker.publish('t', 'hi', 0, { '##key': 'c7' })
    broker.run()
    const head = '0000000218867251edfa00000001'
    const last = (consumer: ByteConsumer, bytes: number): string =>
      Buffer.concat(consumer.bytes).subarray(-bytes).toString('hex')
    const json = Buffer.from('{"##key":"c7"}').toString('hex')
    assert.equal(
      last(withHeaders, 37 + 53),
      `00000021${head}${id(6)}00686900000031${head}${id(7)}04000e${json}6869`,
    )
    assert.equal(last(plain, 72), `00000020${head}${id(6)}686900000020${head}${id(7)}6869`)
  })

  void test('reach each subscriber in its format, from memory, from disk and on redelivery', async () => {
    let broker = new MemoryBroker()
    for (const name of ['with-headers', 'plain']) broker.channel('t', name)
    publishMixed(broker, 20)
    for (const isFromDisk of [false, true]) {
      if (isFromDisk) broker = await broker.reopen(60_000)
      for (const takesHeaders of [false, true]) {
        const consumer = broker.consume(takesHeaders ? 'with-headers' : 'plain', { takesHeaders })
        broker.run()
        assert.deepEqual(received(consumer).toSorted(), expectedMessages(takesHeaders).toSorted())
        for (const delivery of consumer.deliveries) consumer.requeue(delivery, 0)
        broker.run()
        assert.deepEqual(received(consumer).toSorted(), expectedMessages(takesHeaders).toSorted())
        consumer.leave()
      }
    }
  })

  void test('of an ephemeral topic keep them when they are evacuated from their chunk', () => {
    const broker = new MemoryBroker({ memQueueSize: 100_000 })
    const consumer = broker.subscribe('e#ephemeral', 'c', { takesHeaders: true })
    for (let i = 0; i < 20; i++) {
      broker.publish('e#ephemeral', 'old', 0, { i })
      broker.publish('e#ephemeral', 'x'.repeat(200_000))
      broker.run()
      consumer.finish(consumer.newest)
    }
    const old = consumer.take().filter(({ body }) => body === 'old')
    assert.ok(broker.topic('e#ephemeral').log.tailBytes < 3_000_000, 'no chunk was evacuated')
    for (const delivery of old) consumer.requeue(delivery, 0)
    broker.run()
    assert.deepEqual(
      received(consumer),
      old.map(({ headers }) => `${headers}old`),
    )
    assert.equal(old[7]!.headers, '{"i":7}')
  })

  void test('count only their bodies in the statistics', () => {
    const broker = new MemoryBroker()
    broker.publish('t', 'four', 0, { a: 'long' })
    broker.publish('t', 'six666')
    const { messageCount, messageBytes } = broker.t.stats()
    assert.deepEqual([messageCount, messageBytes], [2, 10])
  })

  void test('show headers separately from the body in a peek', async () => {
    let broker = new MemoryBroker()
    broker.channel('t', 'c')
    publishMixed(broker, 2)
    for (const isFromDisk of [false, true]) {
      if (isFromDisk) broker = await broker.reopen()
      const limits = { limit: 9, maxBytes: 6 }
      const { messages } = doAll(
        peekChannel(broker.c.own.view(), 'waiting', limits, () => undefined),
      )
      assert.deepEqual(
        messages.map(({ headers, body_base64, body_bytes, truncated }) => [
          headers,
          Buffer.from(body_base64, 'base64').toString(),
          body_bytes,
          truncated,
        ]),
        [
          [undefined, 'plain ', 7, true],
          ['{"n":1}', 'headed', 8, true],
        ],
      )
    }
  })

  void test('permanently raise the format version of their topic', async () => {
    let broker = new MemoryBroker()
    broker.pub('plain')
    assert.equal(versionOf(broker.files), 1)
    broker.publish('t', 'headed', 0, {})
    assert.equal(versionOf(broker.files), 2, 'before the message is written')
    broker.run()
    broker = await broker.reopen()
    broker.t.setPaused(true)
    assert.equal(versionOf(broker.files), 2)
    broker.files.put(STATE, Buffer.from('damaged'))
    broker = await broker.reopen()
    assert.equal(versionOf(broker.files), 2, 'a topic that lost its state may have headers')
  })

  void test('are refused while the version cannot be written', () => {
    const memory = freshFiles()
    const files = new FaultyFiles(memory)
    const broker = new ManualBroker(files)
    broker.topic('t')
    files.fail('replace', noSpace)
    const publish = (): void => void broker.publish('t', 'headed', 0, {})
    assert.throws(publish, { code: 'E_PUB_FAILED' })
    assert.throws(publish, { code: 'E_PUB_FAILED' })
    files.heal()
    publish()
    assert.equal(versionOf(memory), 2)
  })
})
