import assert from 'node:assert/strict'
import { after, before, suite, test, type TestContext } from 'node:test'

import { Consumer, Producer } from '@tsq/client'
import { RawJson } from '@tsq/protocol'
import { findFreePort, NsqdProcess, TempFolder, until } from '@tsq/testing'

import { runTool, ToolProcess } from './tool-process.ts'

const CHANNEL = 'nsq_to_nsq'
const SHORT_TIMEOUTS = [
  '--consumer-opt=default_requeue_delay,100ms',
  '--consumer-opt=max_requeue_delay,300ms',
  '--consumer-opt=backoff_multiplier,10ms',
  '--consumer-opt=max_backoff_duration,100ms',
]

function to(...nsqds: readonly NsqdProcess[]): string[] {
  return nsqds.map(({ tcpAddress }) => `--destination-nsqd-tcp-address=${tcpAddress}`)
}

/** The messages of a topic, read with nsq_tail. */
async function orderedBodiesIn(nsqd: NsqdProcess, topic: string): Promise<string[]> {
  const count = (await nsqd.topic(topic))?.message_count ?? 0
  if (count === 0) return []
  const flags = [`--topic=${topic}`, `--nsqd-tcp-address=${nsqd.tcpAddress}`, `--n=${count}`]
  const { code, stdout, stderr } = await runTool('nsq_tail', flags)
  assert.equal(code, 0, stderr)
  return stdout.split('\n').slice(0, -1)
}

async function bodiesIn(nsqd: NsqdProcess, topic: string): Promise<string[]> {
  return (await orderedBodiesIn(nsqd, topic)).toSorted()
}

function bodies(count: number): string[] {
  return Array.from({ length: count }, (_, n) => `body ${n}`)
}

void suite('nsq_to_nsq', () => {
  const folders = ['source', 'first', 'second'].map((name) => new TempFolder(`to-nsq-${name}`))
  let source: NsqdProcess
  let first: NsqdProcess
  let second: NsqdProcess

  before(async () => {
    const nsqds = await Promise.all(
      folders.map((folder) => NsqdProcess.start({ dataPath: folder.at('.') })),
    )
    ;[source, first, second] = nsqds as [NsqdProcess, NsqdProcess, NsqdProcess]
  })

  after(async () => {
    await Promise.all([source, first, second].map((nsqd) => nsqd.stop()))
    for (const folder of folders) folder[Symbol.dispose]()
  })

  const newTopic = (...messages: readonly string[]): Promise<string> =>
    source.newTopic(CHANNEL, messages)

  function start(t: TestContext, topic: string, flags: readonly string[]): ToolProcess {
    const from = [`--topic=${topic}`, `--nsqd-tcp-address=${source.tcpAddress}`]
    const tool = new ToolProcess('nsq_to_nsq', [...from, ...SHORT_TIMEOUTS, ...flags])
    t.after(() => tool.end('SIGKILL'))
    return tool
  }

  void test('copies a topic to one of the same name, its bytes unchanged', async (t) => {
    const topic = await newTopic('one', ' two\t', '{ "a" : 1 }')
    const tool = start(t, topic, to(first))
    await source.drained(topic, CHANNEL)
    await tool.stop()
    assert.deepEqual(await bodiesIn(first, topic), [' two\t', 'one', '{ "a" : 1 }'])
  })

  void test('forwards headers, except those that nsqd has already applied', async (t) => {
    const topic = await newTopic()
    const headers = { 'x-nsqext-traceparent': '00-a-b', 'x-nsqext-##key': 'k' }
    const url = `http://${source.httpAddress}/pub?topic=${topic}&defer=50`
    assert.equal((await fetch(url, { method: 'POST', body: 'm', headers })).status, 200)
    const tool = start(t, topic, to(first))
    await until('it has arrived', async () => (await first.topic(topic))?.message_count === 1)
    await tool.stop()
    await using consumer = new Consumer({
      topic,
      channel: 'c',
      nsqd: first.tcpAddress,
      headers: true,
    })
    for await (const message of consumer) {
      // NSQ's nsqd does not support headers, but still gets the message.
      const isOurs = process.env['TSQ_E2E_NSQD'] === undefined
      assert.deepEqual(message.headers, isOurs ? { traceparent: '00-a-b', '##key': 'k' } : {})
      message.finish()
      break
    }
  })

  // NSQ's nsqd has no ids.
  const withIds = { skip: process.env['TSQ_E2E_NSQD'] !== undefined }

  void test('merged topics keep their ids apart', withIds, async (t) => {
    const [created, paid] = [await newTopic(), await newTopic()]
    for (const topic of [created, paid]) await source.postOk(`/pub?topic=${topic}&id=17`, 'same')
    start(t, created, [`--topic=${paid}`, `--destination-topic=${created}`, ...to(first)])
    await until('both have arrived', async () => (await first.topic(created))?.message_count === 2)
    const stored = await first.get(`/peek?topic=${created}`)
    for (const topic of [created, paid]) assert.ok(stored.includes(`"17~${topic}"`), stored)
  })

  void test('a message whose id other content has taken is stored once', withIds, async (t) => {
    const topic = await newTopic()
    await source.postOk(`/channel/create?topic=${topic}&channel=again`)
    await first.postOk(`/pub?topic=${topic}&id=17`, 'local')
    for (const id of ['17', '18']) await source.postOk(`/pub?topic=${topic}&id=${id}`, 'relayed')
    // A second channel delivers the same messages, as a retry would.
    for (const channel of [CHANNEL, 'again']) {
      const tool = start(t, topic, [`--channel=${channel}`, ...to(first)])
      await until('both are finished', async () => {
        const stats = (await source.topic(topic))?.channels.find(
          (one) => one.channel_name === channel,
        )
        return (
          stats?.message_count === 2 &&
          stats.depth + stats.in_flight_count + stats.deferred_count === 0
        )
      })
      await tool.stop()
      assert.equal((await first.topic(topic))?.message_count, 3)
    }
    assert.match(await first.get(`/peek?topic=${topic}`), /"17~[\da-f]{8}"/)
  })

  void test('a 64-bit id in a header keeps its digits', async (t) => {
    const topic = await newTopic()
    await using producer = new Producer({ nsqd: source.tcpAddress, optionalHeaders: true })
    await producer.publish(topic, 'm', { headers: { order: new RawJson('9007199254740993') } })
    start(t, topic, to(first))
    await using consumer = new Consumer({
      topic,
      channel: 'c',
      nsqd: first.tcpAddress,
      headers: true,
    })
    const received = await new Promise((resolve) =>
      consumer.run((message) => resolve(message.headersText)),
    )
    const isOurs = process.env['TSQ_E2E_NSQD'] === undefined
    assert.equal(received, isOurs ? '{"order":9007199254740993}' : '{}')
  })

  void test('two topics into one', async (t) => {
    const [left, right] = [await newTopic('left'), await newTopic('right')]
    const tool = start(t, left, [`--topic=${right}`, '--destination-topic=both', ...to(first)])
    for (const topic of [left, right]) await source.drained(topic, CHANNEL)
    await tool.stop()
    assert.deepEqual(await bodiesIn(first, 'both'), ['left', 'right'])
  })

  void test('distributes round-robin over several destinations', async (t) => {
    const topic = await newTopic(...bodies(12))
    const tool = start(t, topic, [...to(first, second), '--mode=round-robin'])
    await source.drained(topic, CHANNEL)
    await tool.stop()
    const halves = await Promise.all([bodiesIn(first, topic), bodiesIn(second, topic)])
    assert.deepEqual(
      halves.map((half) => half.length),
      [6, 6],
    )
    assert.deepEqual(halves.flat().toSorted(), bodies(12).toSorted())
  })

  void test('keeps each key on one destination and in order, also past one that is down', async (t) => {
    const sent = Array.from({ length: 200 }, (_, n) => JSON.stringify({ c: n % 25, n }))
    const topic = await newTopic(...sent)
    const down = '--destination-nsqd-tcp-address=127.0.0.1:1'
    const tool = start(t, topic, [down, ...to(first, second), '--key=json:/c'])
    await source.drained(topic, CHANNEL)
    await tool.stop()
    const shares = await Promise.all([first, second].map((nsqd) => orderedBodiesIn(nsqd, topic)))
    for (let c = 0; c < 25; c++) {
      const hasKey = (body: string): boolean => body.startsWith(`{"c":${c},`)
      const found = shares.map((share) => share.filter(hasKey)).filter(({ length }) => length > 0)
      assert.deepEqual(found, [sent.filter(hasKey)])
    }
  })

  void test('fails over from a destination that is down', async (t) => {
    for (const mode of ['hostpool', 'round-robin', 'epsilon-greedy']) {
      const topic = await newTopic(...bodies(30))
      const down = '--destination-nsqd-tcp-address=127.0.0.1:1'
      const tool = start(t, topic, [down, ...to(first), `--mode=${mode}`])
      await source.drained(topic, CHANNEL)
      await tool.stop()
      assert.deepEqual(await bodiesIn(first, topic), bodies(30).toSorted())
    }
  })

  void test('requeues while no destination is up, and resumes when one is', async (t) => {
    using folder = new TempFolder('to-nsq-late')
    const address = `127.0.0.1:${await findFreePort()}`
    const topic = await newTopic(...bodies(10))
    const tool = start(t, topic, [`--destination-nsqd-tcp-address=${address}`])
    await until('it was tried', () => tool.stderr.includes('handler failed'))
    const stats = (await source.channel(topic, CHANNEL))!
    assert.equal(stats.depth + stats.in_flight_count + stats.deferred_count, 10)
    const again = await NsqdProcess.start({
      dataPath: folder.at('.'),
      flags: [`--tcp-address=${address}`],
    })
    t.after(() => again.stop())
    await source.drained(topic, CHANNEL)
    await tool.stop()
    assert.deepEqual(new Set(await bodiesIn(again, topic)), new Set(bodies(10)))
  })

  void test('forwards only the messages and fields that the filter selects', async (t) => {
    const topic = await newTopic(
      '{"kind":"order","id":7,"z":{"b":1,"a":"<"}}',
      '{"kind":"bill","id":8}',
      '{"id":9}',
      'no JSON',
    )
    const tool = start(t, topic, [
      ...to(first),
      '--require-json-field=kind',
      '--whitelist-json-field=z',
      '--whitelist-json-field=id',
    ])
    await source.drained(topic, CHANNEL)
    await tool.stop()
    assert.deepEqual(await bodiesIn(first, topic), [
      '{"id":7,"z":{"a":"\\u003c","b":1}}',
      '{"id":8}',
    ])
    assert.match(tool.stderr, /ERROR: Unable to decode json: no JSON/)
  })

  void test('a field that is missing where a value is required fails the message', async (t) => {
    const topic = await newTopic('{"b":1}')
    const tool = start(t, topic, [...to(first), '--require-json-field=a', '--require-json-value=1'])
    const text = 'ERROR: missing field to check required value'
    await until('it failed twice', () => tool.stderr.split(text).length > 2)
    await tool.stop()
    const stats = (await source.channel(topic, CHANNEL))!
    assert.equal(stats.depth + stats.deferred_count, 1)
  })

  void test('ends with 1 when its source refuses, with 2 for an unknown option', async () => {
    const from = ['--topic=t', '--nsqd-tcp-address=127.0.0.1:1']
    const refused = await runTool('nsq_to_nsq', [...from, ...to(first)])
    assert.equal(refused.code, 1)
    assert.match(refused.stderr, /dial tcp 127\.0\.0\.1:1: connect: connection refused\n$/)
    const unknown = await runTool('nsq_to_nsq', ['--producer-opt=nope,1'])
    assert.equal(unknown.code, 2)
    assert.match(unknown.stderr, /invalid option nope/)
  })
})
