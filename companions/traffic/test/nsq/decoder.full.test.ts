// Decodes conversations with a real nsqd, and compares the events with what the client did.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'

import { Consumer, Producer } from '@tsq/client'
import { batch, Client, type Frame, Random, sized } from '@tsq/testing'

import { START } from '../support/conversation.ts'
import { frame, message as delivery } from '../support/sample-capture.ts'
import { eventsOf, type EventCopy, type Step } from './support/conversation.ts'
import { TestNsqd } from './support/nsqd.ts'
import { Relay } from './support/relay.ts'

const nsqd = await TestNsqd.start('--snappy', '--deflate')
after(() => nsqd[Symbol.asyncDispose]())

/** Runs every kind of command. Returns both sides' bytes, and the ids that the client received. */
async function runAllCommands(): Promise<{ steps: readonly Step[]; ids: readonly string[] }> {
  await using relay = await Relay.open(nsqd.process.tcpPort)
  using client = await Client.open(relay.address)
  const identity = { client_id: 'me', hostname: 'here', user_agent: 'test/1' }
  await client.request('IDENTIFY', JSON.stringify({ ...identity, feature_negotiation: true }))
  assert.equal(await client.publish('demo', 'hello'), 'OK')
  assert.equal(await client.request('MPUB demo', batch(['a', 'bb', 'ccc'])), 'OK')
  await client.subscribe('demo', 'ch', 2)
  const [one, two] = await client.take(2)
  // Published any earlier, it could come due in time to be one of the two.
  assert.equal(await client.request('DPUB demo 20', 'later'), 'OK')
  client.command(`TOUCH ${one!.id}`)
  client.finish(one!)
  client.command(`REQ ${two!.id} 10`)
  const others: Frame[] = []
  while (others.length < 4) {
    const [message] = await client.take(1)
    client.finish(message!)
    others.push(message!)
  }
  client.command('FIN 0000000000000000')
  assert.match(await client.response(), /^E_FIN_FAILED/)
  client.command('NOP')
  client.command('CLS')
  assert.equal(await client.response(), 'CLOSE_WAIT')
  client.command('PUB bad!topic', 'x')
  assert.match(await client.response(), /^E_BAD_TOPIC/)
  await client.ended()
  return { steps: relay.steps, ids: [one, two, ...others].map((message) => message!.id) }
}

const { steps, ids } = await runAllCommands()
const events = eventsOf(steps)

test('the events match what the client sent and received', () => {
  const reported = events.map(({ kind, command, topic, channel, count, bytes, body, reason }) =>
    [kind, command, topic, channel, count, bytes, body, reason]
      .filter((value) => value !== undefined)
      .join(' '),
  )
  const counted = new Map<string, number>()
  for (const line of reported) counted.set(line, (counted.get(line) ?? 0) + 1)
  assert.deepEqual(Object.fromEntries(counted), {
    open: 1,
    'identify IDENTIFY': 1,
    'ok IDENTIFY': 1,
    'pub PUB demo 1 5 hello': 1,
    'ok PUB demo 1 5': 1,
    'pub MPUB demo 3 22 \0\0\0\x03\0\0\0\x01a\0\0\0\x02bb\0\0\0\x03ccc': 1,
    'ok MPUB demo 3 22': 1,
    'pub DPUB demo 1 5 later': 1,
    'ok DPUB demo 1 5': 1,
    'sub SUB demo ch': 1,
    'ok SUB demo ch': 1,
    'rdy RDY demo ch 2': 1,
    'deliver demo ch 5 hello': 1,
    'deliver demo ch 1 a': 2,
    'deliver demo ch 2 bb': 1,
    'deliver demo ch 3 ccc': 1,
    'deliver demo ch 5 later': 1,
    'touch TOUCH demo ch 5': 1,
    'fin FIN demo ch 5': 2,
    'fin FIN demo ch 1': 1,
    'fin FIN demo ch 2': 1,
    'fin FIN demo ch 3': 1,
    'fin FIN demo ch': 1,
    'req REQ demo ch 1': 1,
    'error FIN demo ch E_FIN_FAILED': 1,
    'nop NOP demo ch': 1,
    'cls CLS demo ch': 1,
    'ok CLS demo ch': 1,
    'pub PUB bad!topic 1 1 x': 1,
    'error PUB bad!topic 1 1 E_BAD_TOPIC': 1,
    'close demo ch fin': 1,
  })
})

test('deliveries have the ids, attempts and times that the client got', () => {
  const deliveries = events.filter(({ kind }) => kind === 'deliver')
  assert.deepEqual(
    deliveries.map(({ id }) => id),
    ids,
  )
  const requeued = events.find(({ kind }) => kind === 'req')!
  assert.equal(requeued.delay, 10_000)
  const again = deliveries.filter(({ id }) => id === requeued.id)
  assert.deepEqual(
    again.map(({ attempts }) => attempts),
    [1, 2],
  )
  assert.ok((again[1]!.at as number) - (requeued.at as number) >= 9_000)
  for (const { age } of deliveries) assert.ok((age as number) > 0 && (age as number) < 10_000_000)
})

test('latency runs from a delivery to its FIN, and from a command to its response', () => {
  for (const end of events.filter(({ kind, bytes }) => kind === 'fin' && bytes !== undefined)) {
    const before = events.slice(0, events.indexOf(end))
    const begin = before.findLast(({ kind, id }) => kind === 'deliver' && id === end.id)!
    assert.equal(end.latency, (end.at as number) - (begin.at as number))
  }
  for (const end of events.filter(({ kind }) => kind === 'ok')) {
    const before = events.slice(0, events.indexOf(end))
    const begin = before.findLast(({ command }) => command === end.command)!
    assert.equal(end.latency, (end.at as number) - (begin.at as number))
  }
})

function split(step: Step, sizes: () => number): Step[] {
  if (!Buffer.isBuffer(step.what)) return [step]
  const parts: Step[] = []
  for (let from = 0; from < step.what.length;) {
    const to = from + sizes()
    parts.push({ ...step, what: step.what.subarray(from, to) })
    from = to
  }
  return parts
}

test('however the bytes are split, the events are the same', () => {
  assert.deepEqual(eventsOf(steps.flatMap((step) => split(step, () => 1))), events)
  const random = new Random(1)
  for (let i = 0; i < 50; i++) {
    const sizes = (): number => random.between(1, 40)
    assert.deepEqual(eventsOf(steps.flatMap((step) => split(step, sizes))), events)
  }
  for (const [index, step] of steps.entries()) {
    const { what } = step
    if (!Buffer.isBuffer(what)) continue
    for (let at = 1; at < what.length; at++) {
      const parts: Step[] = [
        { ...step, what: what.subarray(0, at) },
        { ...step, what: what.subarray(at) },
      ]
      assert.deepEqual(eventsOf(steps.toSpliced(index, 1, ...parts)), events)
    }
  }
})

for (const compression of ['none', 'snappy', 'deflate'] as const) {
  test(`our client and nsqd with ${compression} compression`, async () => {
    await using relay = await Relay.open(nsqd.process.tcpPort)
    const topic = `with-${compression}`
    const settings = compression === 'none' ? {} : { [compression]: true }
    const bodies = Array.from({ length: 500 }, (_, index) => `${index} `.repeat(index % 50 || 900))
    const producer = new Producer({ nsqd: relay.address, ...settings })
    await producer.connect()
    await Promise.all(bodies.slice(0, 400).map((body) => producer.publish(topic, body)))
    await producer.publishMany(topic, bodies.slice(400))
    await producer.close()
    const got: string[] = []
    const consumer = new Consumer({ topic, channel: 'c', nsqd: relay.address, ...settings })
    await new Promise<void>((resolve) => {
      consumer.run((message) => {
        got.push(message.body.toString())
        if (got.length === bodies.length) setImmediate(resolve)
      })
    })
    await consumer.close()
    assertAll(eventsOf(relay.steps), bodies)
  })
}

function assertAll(reported: readonly EventCopy[], bodies: readonly string[]): void {
  const of = (kind: string): EventCopy[] => reported.filter((event) => event.kind === kind)
  assert.deepEqual(of('desync'), [])
  assert.deepEqual(of('error'), [])
  const published = of('pub').reduce((sum, { count }) => sum + (count as number), 0)
  assert.equal(published, bodies.length)
  const delivered = of('deliver').map(({ body }) => String(body))
  assert.deepEqual(new Set(delivered), new Set(bodies))
  assert.equal(delivered.length, bodies.length)
  assert.equal(of('fin').length, bodies.length)
  assert.ok(of('fin').every(({ latency }) => (latency as number) >= 0))
}

// The accuracy test compares timeouts with those of a real nsqd.
test('a timeout is inferred at its deadline, which a TOUCH moves and a FIN removes', () => {
  const [finished, touched, redelivered, lost] = ['a', 'b', 'c', 'd'].map((id) => id.repeat(16))
  const settings = JSON.stringify({ feature_negotiation: true, msg_timeout: 1_000 })
  const script: readonly (readonly [ms: number, side: Step['side'], what: string | Buffer])[] = [
    [0, 'client', Buffer.concat([Buffer.from('  V2IDENTIFY\n'), sized(settings)])],
    [1, 'nsqd', frame(0, '{"max_rdy_count":2500,"msg_timeout":1000}')],
    [2, 'client', 'SUB slow c\nRDY 10\n'],
    [3, 'nsqd', frame(0, 'OK')],
    ...[finished, touched, redelivered, lost].map(
      (id) => [100, 'nsqd', delivery(id!, 'x', 1, START)] as const,
    ),
    [200, 'client', `FIN ${finished}\n`],
    [700, 'client', `TOUCH ${touched}\n`],
    [1_150, 'nsqd', delivery(redelivered!, 'x', 2, START)],
    [1_200, 'client', `FIN ${redelivered}\n`],
    [1_650, 'client', `FIN ${touched}\n`],
    [5_000, 'client', 'NOP\n'],
  ]
  const reported = eventsOf(
    script.map(([ms, side, what]) => ({
      connection: 1,
      side,
      at: START + ms * 1_000,
      what: Buffer.from(what),
    })),
  )
  assert.deepEqual(
    reported.filter(({ kind }) => kind === 'timeout').map(({ id, latency }) => [id, latency]),
    [
      [redelivered, 1_000_000],
      [lost, 1_000_000],
    ],
  )
  assert.equal(reported.filter(({ kind }) => kind === 'error').length, 0)
})

test('the refusal of a taken id is the response to its publish', async () => {
  await using relay = await Relay.open(nsqd.process.tcpPort)
  const producer = new Producer({ nsqd: relay.address })
  await producer.publish('taken', 'first', { id: 'a' })
  await assert.rejects(producer.publish('taken', 'second', { id: 'a' }), { code: 'ID_TAKEN' })
  await producer.publish('next', 'third')
  await producer.close()
  const responses = eventsOf(relay.steps).filter(({ kind }) => kind === 'ok' || kind === 'error')
  assert.deepEqual(
    responses.slice(1).map(({ kind, topic }) => `${kind} ${topic}`),
    ['ok taken', 'error taken', 'ok next'],
  )
})

test("a delivery's body excludes its headers", async () => {
  await using relay = await Relay.open(nsqd.process.tcpPort)
  const producer = new Producer({ nsqd: relay.address })
  await producer.publish('headed', 'with', { key: 'k' })
  await producer.publish('headed', 'without')
  await producer.close()
  const consumer = new Consumer({
    topic: 'headed',
    channel: 'c',
    nsqd: relay.address,
    headers: true,
  })
  const got: string[] = []
  await new Promise<void>((resolve) => {
    consumer.run((message) => {
      got.push(message.body.toString())
      if (got.length === 2) setImmediate(resolve)
    })
  })
  await consumer.close()
  const reported = eventsOf(relay.steps)
  const deliveries = reported.filter(({ kind }) => kind === 'deliver')
  assert.deepEqual(
    deliveries.map(({ body, bytes }) => [body, bytes]),
    got.map((body) => [body, body.length]),
  )
  assert.deepEqual(
    reported.filter(({ kind }) => kind === 'pub').map(({ command }) => command),
    ['PUB_EXT', 'PUB'],
  )
})
