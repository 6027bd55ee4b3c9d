// What HTTP consumers get, and when, on a simulated clock.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { summarize, type Subscriber } from '@tsq/broker'
import { type ChannelName, type TopicName, withHeaders } from '@tsq/protocol'
import { Timeline } from '@tsq/testing/simulation'

import { Stalls } from '../../src/flow/stalls.ts'
import type { ReceiveHost } from '../../src/receive/host.ts'
import { LINGER_MS, MAX_CONSUMERS } from '../../src/receive/limits.ts'
import { MemoryNsqd } from '../support/memory-nsqd.ts'
import { outcomesIn, type Reply, seenIn, Socketless, tokensIn } from './socketless.ts'

const CHANNEL = 'c' as ChannelName

function setUp(settings: Record<string, unknown> = {}, host: Partial<ReceiveHost> = {}) {
  const time = new Timeline()
  const broker = new MemoryNsqd(
    {},
    {
      now: () => time.now,
      wallMs: () => 1.7e12 + time.now,
      after: (ms, run) => time.after(ms, run),
    },
  ).start(() => 0.5)
  const server = new Socketless(broker, host)
  const topic = broker.topic('t' as TopicName)
  topic.changeSettings(settings)
  const channel = topic.channel(CHANNEL)
  /** `reply` is set once the response has come. */
  const begin = (fields: object = {}, path = '/receive', headers = {}) => {
    const target = path === '/receive' ? { topic: 't', channel: CHANNEL } : {}
    const call = server.post(path, { ...target, ...fields }, undefined, headers)
    const open = { ...call, reply: undefined as Reply | undefined }
    void call.response.then((reply) => (open.reply = reply))
    return open
  }
  const post = async (path: string, fields: object, headers = {}): Promise<Reply> => {
    const call = begin(fields, path, headers)
    assert.ok(await time.until(() => call.reply !== undefined, 1_000, 1))
    return call.reply!
  }
  return {
    broker,
    topic,
    channel,
    consumers: server.consumers,
    begin,
    post,
    pass: (ms: number) => time.pass(ms),
    receive: (fields: object = {}) => post('/receive', { wait: 0, ...fields }),
    /** The requests of one worker process. */
    worker: (id: string) => {
      const send = (path: string, fields: object) => post(path, fields, { 'x-tsq-worker': id })
      return { send, receive: () => send('/receive', { wait: 0, max: 9, lease: '10s' }) }
    },
    publish: async (...bodies: string[]) => {
      for (const body of bodies) topic.intake.publish(Buffer.from(body), 0, body.length, 0)
      await time.pass(0)
    },
  }
}

test('a request ends with its first message, or empty when its wait is over', async () => {
  const { begin, publish, pass } = setUp()
  const [first, second] = [begin({ max: 10, wait: '5s' }), begin({ wait: '5s' })]
  await pass(4_000)
  await publish('a', 'b')
  assert.deepEqual([seenIn(first.reply!), second.reply], [['a/1', 'b/1'], undefined])
  await pass(1_000)
  assert.deepEqual(second.reply?.messages, [])
})

test('the oldest request is filled first, and none beyond its max', async () => {
  const { begin, publish, receive } = setUp()
  const calls = [begin({ max: 2 }), begin({ max: 1 })]
  await publish('a', 'b', 'c', 'd')
  assert.deepEqual([...calls.map(({ reply }) => reply!), await receive({ max: 5 })].map(seenIn), [
    ['a/1', 'b/1'],
    ['c/1'],
    ['d/1'],
  ])
})

const receivedWith = async (bodyLength: number) => {
  const { receive, publish } = setUp()
  await publish('x'.repeat(bodyLength), 'y'.repeat(300_000))
  return (await receive({ max: 2 })).messages
}

test('a response takes no further message once it has 1 MiB of JSON', async () => {
  const overhead = JSON.stringify((await receivedWith(1))[0]).length - 1
  assert.equal((await receivedWith(2 ** 20 - overhead - 1)).length, 2)
  assert.equal((await receivedWith(2 ** 20 - overhead)).length, 1)
})

test('the messages that are read together with the last one add at most 256 KiB', async () => {
  const { receive, publish } = setUp()
  await publish(...Array.from({ length: 200 }, () => 'x'.repeat(10_000)))
  const lengths = (await receive({ max: 200 })).messages.map((one) => JSON.stringify(one).length)
  let [last, total] = [0, lengths[0]!]
  while (total < 2 ** 20) total += lengths[++last]!
  assert.ok(last < lengths.length, 'the response is not full')
  assert.ok((lengths.length - last) * 10_000 <= 256 * 1024, `${lengths.length} messages`)
})

test('large messages end a response early, and every waiting request gets its share', async () => {
  const { begin, publish, pass } = setUp()
  const calls = Array.from({ length: 8 }, () => begin({ max: 100 }))
  await publish(...Array.from({ length: 16 }, () => 'x'.repeat(600_000)))
  await pass(100)
  const counts = calls.map(({ reply }) => reply?.messages.length ?? 0)
  assert.deepEqual([Math.min(...counts) > 0, Math.max(...counts)], [true, 2])
})

test('a lease that expires is a timeout, and its token is then lost', async () => {
  const { channel, publish, receive, post, pass } = setUp({ retry: 'off' })
  await publish('a')
  const tokens = tokensIn(await receive({ lease: '2s' }))
  await pass(1_500)
  assert.deepEqual(outcomesIn(await post('/extend', { tokens })), ['ok'])
  await pass(1_500)
  assert.deepEqual(outcomesIn(await post('/extend', { tokens, lease: '1m' })), ['ok'])
  await pass(59_000)
  assert.equal(channel.stats().timeoutCount, 0)
  await pass(1_100)
  const again = await receive({ lease: '2s' })
  assert.deepEqual([seenIn(again), channel.stats().timeoutCount], [['a/2'], 1])
  const both = [...tokens, ...tokensIn(again)]
  assert.deepEqual(outcomesIn(await post('/finish', { tokens: both })), ['lost', 'ok'])
  assert.deepEqual(outcomesIn(await post('/finish', { tokens: both })), ['lost', 'lost'])
})

for (const [path, fields, afterMs, seen] of [
  ['/requeue', {}, 10_000, 'a/2'],
  ['/requeue', { delay: '3s' }, 3_000, 'a/2'],
  ['/requeue', { delay: 0 }, 0, 'a/2'],
  ['/postpone', { delay: '3s' }, 3_000, 'a/1'],
  ['/postpone', {}, 0, 'a/1'],
] as const) {
  test(`${path} ${JSON.stringify(fields)} brings ${seen} after ${afterMs} ms`, async () => {
    const { begin, publish, receive, post, pass } = setUp({ retry: '10s..10s' })
    await publish('a')
    await post(path, { tokens: tokensIn(await receive()), ...fields })
    const next = begin()
    // The backoff has a jitter.
    await pass(afterMs / 3)
    if (afterMs > 0) assert.equal(next.reply, undefined)
    await pass(afterMs + 10)
    assert.deepEqual(seenIn(next.reply!), [seen])
  })
}

test('a receive that finishes a message gets the next one of its key', async () => {
  const { publish, receive } = setUp({ order_by: 'json:/k' })
  await publish('{"k":1}', '{"k":1 }')
  const first = await receive({ max: 10 })
  const second = await receive({ max: 10, finish: tokensIn(first) })
  assert.deepEqual([first, second].map(seenIn), [['{"k":1}/1'], ['{"k":1 }/1']])
  assert.deepEqual(outcomesIn(second), ['ok'])
})

test('messages that cannot be sent cost no attempt', async () => {
  const { broker, topic, begin, receive, pass } = setUp({ max_attempts: 1 })
  const call = begin()
  topic.intake.publish(Buffer.from('a'), 0, 1, 0)
  broker.turn.run()
  call.hangUp()
  await pass(0)
  assert.deepEqual(call.reply?.messages, [])
  const unsent = await receive()
  unsent.onUnsent!()
  assert.deepEqual([unsent, await receive()].map(seenIn), [['a/1'], ['a/1']])
})

test('a suspect does not wait for the jobs of all HTTP workers, or stop them', async () => {
  const { channel, publish, receive, pass } = setUp({ max_attempts: 5, retry: 'off' })
  await publish('long')
  await receive({ lease: '10m' })
  await publish('poison')
  for (const id of [1, 2]) {
    const crashing: Subscriber = {
      id,
      msgTimeoutMs: 1_000,
      sampleRate: 0,
      inFlight: 0,
      inFlightElsewhere: 0,
      isListed: false,
      room: () => 1 - crashing.inFlight,
      deliver: (_frames, _count, lender) => lender?.release(),
      close: () => {},
    }
    channel.subscribe(crashing)
    channel.ready(crashing)
    await pass(1)
    channel.unsubscribe(crashing)
  }
  await pass(10_000)
  assert.deepEqual(seenIn(await receive({ lease: '10m' })), ['poison/3'])
  await publish('next')
  assert.deepEqual(seenIn(await receive({ lease: '10m' })), ['next/1'])
})

test('a consumer stays between requests and while it has leases, and then leaves', async () => {
  const { channel, publish, receive, post, pass } = setUp()
  await publish('a')
  const tokens = tokensIn(await receive({ lease: '10m' }))
  await pass(3 * LINGER_MS)
  assert.deepEqual(summarize(channel.subscribers), { count: 1, hasRoom: false, isWorking: true })
  await post('/finish', { tokens })
  await pass(LINGER_MS - 1_000)
  assert.deepEqual(summarize(channel.subscribers), { count: 1, hasRoom: false, isWorking: false })
  await pass(2_000)
  assert.equal(channel.subscribers.length, 0)
})

test('an ephemeral channel keeps its messages between two requests', async () => {
  const { topic, publish, receive, pass } = setUp()
  await receive({ channel: 'e#ephemeral' })
  await publish('a')
  await pass(10_000)
  const reply = await receive({ channel: 'e#ephemeral' })
  assert.deepEqual(seenIn(reply), ['a/1'])
  await receive({ channel: 'e#ephemeral', finish: tokensIn(reply) })
  await pass(LINGER_MS + 1_000)
  assert.deepEqual([...topic.channels.keys()], [CHANNEL])
})

test('a deletion ends the waits and voids the tokens', async () => {
  const { broker, topic, begin, publish, receive, post, pass } = setUp()
  await publish('a')
  const tokens = tokensIn(await receive())
  const waiting = begin()
  topic.deleteChannel(CHANNEL)
  await pass(0)
  assert.deepEqual(waiting.reply?.messages, [])
  assert.deepEqual(outcomesIn(await post('/finish', { tokens })), ['lost'])
  assert.equal(broker.find('t')!.channels.size, 0)
})

test('a node that has stopped taking requests still applies their finishes', async () => {
  const { channel, consumers, publish, receive } = setUp()
  await publish('a')
  const finish = tokensIn(await receive())
  consumers.close()
  const { status, message } = await receive({ finish })
  assert.deepEqual([status, message, channel.own.pendingCount], [503, 'EXITING', 0])
})

test('the number of waiting requests is limited', async () => {
  const { begin, receive } = setUp({}, { maxWaiting: () => 2 })
  const [first] = [begin(), begin()]
  assert.equal((await receive()).message, 'TOO_MANY_RECEIVES')
  first.hangUp()
  assert.equal((await receive()).status, 200)
})

test('clients that keep changing their names displace only idle consumers', async () => {
  const { consumers, begin, publish, pass } = setUp()
  const waiting = begin()
  await pass(0)
  for (let i = 0; i < MAX_CONSUMERS + 5; i++) begin({ client_id: `${i}` }).hangUp()
  assert.equal(consumers.size, MAX_CONSUMERS)
  await publish('a')
  assert.deepEqual(seenIn(waiting.reply!), ['a/1'])
})

for (const [end, limit] of [
  ['crashes', 5],
  ['is killed while stopping', 20],
  ['gives it back', 20],
] as const) {
  test(`a job whose worker ${end} uses no attempt, and dies after ${limit} runs`, async () => {
    const { worker, publish, pass } = setUp({ max_attempts: 1 })
    await publish('a')
    for (let run = 1; run <= limit; run++) {
      const { receive, send } = worker(`w${run}`)
      const reply = await receive()
      assert.deepEqual(seenIn(reply), ['a/1'], `run ${run}`)
      assert.equal(reply.messages[0]!.suspect ?? false, end === 'crashes' && run > 2)
      const tokens = tokensIn(reply)
      if (end === 'gives it back') await send('/postpone', { tokens, reason: 'interrupted' })
      else await send('/extend', { tokens, stopping: `${end !== 'crashes'}` })
      await pass(11_000)
    }
    assert.deepEqual(seenIn(await worker('last').receive()), [])
  })
}

test("a worker's lost batch uses no attempt, but a run up to max_run_time does", async () => {
  const { worker, publish, pass } = setUp({ max_attempts: 5, max_run_time: '20s', retry: 'off' })
  const { receive, send } = worker('w')
  await publish('running')
  const tokens = tokensIn(await receive())
  await publish('lost')
  assert.equal((await receive()).run_limit_ms, 20_000)
  for (let second = 0; second < 21; second++) {
    assert.equal((await send('/extend', { tokens })).run_limit_ms, 20_000)
    await pass(1_000)
  }
  assert.deepEqual(seenIn(await receive()), ['lost/1', 'running/2'])
})

test("a job's own limit comes with it, and replaces the channel's for its renewals", async () => {
  const { topic, worker, pass } = setUp({ max_attempts: 5, max_run_time: '20s' })
  const { receive, send } = worker('w')
  for (const limit of ['15s', '30000ms', 'soon']) {
    const headers = Buffer.from(JSON.stringify({ '##max_run_time': limit }))
    const message = withHeaders(headers, Buffer.from(limit))
    topic.intake.publishWithHeaders(message, 0, message.length, 0)
  }
  await pass(0)
  const reply = await receive()
  assert.deepEqual(
    [reply.run_limit_ms, ...reply.messages.map((message) => message.run_limit_ms)],
    [20_000, 15_000, 30_000, undefined],
  )
  const kept = [0, 0, 0]
  await pass(2_500)
  for (let round = 0; round < 8; round++) {
    const outcomes = outcomesIn(await send('/extend', { tokens: tokensIn(reply) }))
    for (const [i, outcome] of outcomes.entries()) if (outcome === 'ok') kept[i]! += 5
    await pass(5_000)
  }
  assert.deepEqual(kept, [15, 30, 20])
  assert.deepEqual(seenIn(await receive()), ['15s/2', 'soon/2', '30000ms/2'])
})

test('a job without a handler is passed on for a day', async () => {
  const { worker, publish, pass } = setUp({ max_attempts: 1 })
  const { receive, send } = worker('w')
  await publish('a')
  for (const waitMs of [1_100, 86_400_000, 61_000]) {
    const reply = await receive()
    assert.deepEqual(seenIn(reply), ['a/1'])
    await send('/postpone', { tokens: tokensIn(reply), reason: 'unhandled', error: 'no handler' })
    assert.deepEqual(seenIn(await receive()), [])
    await pass(waitMs)
  }
  assert.deepEqual(seenIn(await receive()), [])
})

test("a worker's parameters that would have no effect are refused", async () => {
  const { worker } = setUp()
  assert.match((await worker('a b').receive()).message!, /^INVALID_HEADER X-Tsq-Worker/)
  for (const [path, fields, code] of [
    ['/extend', { lease: '5s' }, 'INVALID_ARG_LEASE'],
    ['/postpone', { reason: 'tired' }, 'INVALID_ARG_REASON'],
    ['/postpone', { reason: 'unhandled', delay: '5s' }, 'INVALID_ARG_DELAY'],
    ['/postpone', { error: 'x' }, 'INVALID_ARG_ERROR'],
  ] as const)
    assert.equal((await worker('w').send(path, { tokens: [], ...fields })).message, code)
})

for (const backlog of [[], ['waiting']]) {
  test(`deploys during a long job are not reported as failures, with a backlog of ${backlog.length}`, async () => {
    const { broker, topic, worker, publish, pass } = setUp({ max_attempts: 5 })
    const [stalls, reasons] = [new Stalls(), new Set<string>()]
    await publish('long', ...backlog)
    for (const end of ['stopped', 'killed', 'none']) {
      const { send } = worker(end)
      const tokens = tokensIn(await send('/receive', { lease: '10s' }))
      for (let second = 0; second < 30; second++) {
        if (end !== 'killed' || second < 20) await send('/extend', { tokens })
        await pass(1_000)
        const found = stalls.sample(topic, broker.clock.now())
        if (end === 'none') for (const { reason } of found) reasons.add(reason)
      }
      if (end === 'stopped') await send('/postpone', { tokens, reason: 'interrupted' })
    }
    assert.deepEqual([...reasons], backlog.length > 0 ? ['busy'] : [])
  })
}

test('10,000 requests wait, however many descriptors there are', async () => {
  const { consumers, begin, receive } = setUp({}, { maxWaiting: () => Infinity })
  Object.assign(consumers, { waitingCount: 9_999 })
  assert.equal(begin().reply, undefined)
  assert.equal((await receive()).message, 'TOO_MANY_RECEIVES')
})
