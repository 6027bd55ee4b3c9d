// A bare nsqd loses power just after it has confirmed a publish, or a change to a job.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type MemoryFiles } from '@tsq/broker'
import { freshFiles, HARSHEST_CUT } from '@tsq/broker/testing'
import { withDefaults } from '@tsq/daemon'
import { withHeaders } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'
import { Timeline } from '@tsq/testing/simulation'

import { nsqdOptions, nsqdRules } from '../../src/options/options.ts'
import type { Transport } from '../../src/session/transport.ts'
import { Connection } from '../cluster/simulation/connection.ts'
import { PlainNode } from '../support/plain-node.ts'
import { SimulatedApi } from '../support/simulated-api.ts'

const OPTIONS = withDefaults(nsqdOptions, { dataPath: '/data', nodeId: 1 }, nsqdRules)
const UNSYNCED = { ...OPTIONS, ackAfter: 'write' } as const
const AT = 'topic=t&channel=c'

async function start(options = OPTIONS, files: MemoryFiles = freshFiles()) {
  const timeline = new Timeline()
  const node = new PlainNode(timeline, new Random(SEED), options, files)
  await timeline.until(() => node.isListening, 1_000)
  const api = new SimulatedApi(node)
  const call = async (method: string, target: string, body?: string) => {
    const { status, text } = await timeline.wait(api.request(method, target, body))
    assert.equal(status, 200, `${target}: ${text}`)
    return text.startsWith('{') ? JSON.parse(text) : text
  }
  return {
    call,
    /** Publishes over TCP, as a client that identifies itself with these fields. */
    publish: (fields: object) =>
      timeline.wait(
        new Promise<void>((resolve, reject) => {
          let responses = 0
          const connection = new Connection(
            { clock: node.clock, connections: new Set<Transport>() },
            { onResponse: () => ++responses === 2 && resolve(), onError: reject, onClosed() {} },
          )
          node.accept(connection)
          connection.send('  V2')
          const identity = { feature_negotiation: true, extend_support: true, ...fields }
          connection.send('IDENTIFY\n', JSON.stringify(identity))
          connection.send('PUB_EXT t\n', withHeaders(Buffer.from('{"##id":"a"}'), Buffer.from('1')))
        }),
      ),
    receive: async () => (await call('POST', `/receive?${AT}`)).messages[0].token as string,
    cutPower() {
      node.kill()
      return start(options, files.afterPowerCut(HARSHEST_CUT))
    },
    /** The unfinished messages of a topic: how many are due, and how many wait for their time. */
    pending(name = 't') {
      const topic = node.broker.find(name)
      const [channel] = topic?.channels.values() ?? []
      const {
        depth,
        deferredCount = 0,
        inFlightCount = 0,
      } = { depth: topic?.stats().depth ?? 0, ...channel?.stats() }
      return [depth + inFlightCount, deferredCount]
    },
  }
}

type Node = Awaited<ReturnType<typeof start>>
const queue = (node: Node) => node.call('PUT', `/channel/declare?${AT}&queue=true`, '{}')
const consumer = (node: Node) => node.call('PUT', `/channel/declare?${AT}&events=true`, '{}')
const nothing = async () => {}
const BATCH = JSON.stringify({ messages: [{ body: '1', id: 'a' }] })

const PUBLISHES: [string, (node: Node) => Promise<unknown>, (node: Node) => Promise<unknown>][] = [
  ["a Queue's job", queue, (node) => node.publish({ declared_only: 'all' })],
  ['a job over HTTP', queue, (node) => node.call('POST', '/pub?topic=t&id=a&declared=true', '1')],
  [
    'a batch of jobs',
    queue,
    (node) => node.call('POST', '/pub/batch?topic=t&declared=true', BATCH),
  ],
  [
    'a replacement',
    queue,
    (node) => node.call('POST', '/message/replace?topic=t&publish_id=a', '{"body":"1"}'),
  ],
  ["a job from NSQ's client", queue, (node) => node.publish({})],
  ["an event from NSQ's client, for a declared consumer", consumer, (node) => node.publish({})],
  ["an EventBus's event", nothing, (node) => node.publish({ durable: true })],
  ["the outbox's event", nothing, (node) => node.publish({ declared_only: 'jobs' })],
  ['an event over HTTP', nothing, (node) => node.call('POST', '/pub?topic=t&durable=true', '1')],
  ['lines of events', nothing, (node) => node.call('POST', '/mpub?topic=t&durable=true', '1')],
  [
    'a batch of events',
    nothing,
    (node) => node.call('POST', '/pub/batch?topic=t&durable=true', BATCH),
  ],
]

for (const [what, prepare, publish] of PUBLISHES) {
  test(`a power cut keeps ${what}, even with --ack-after=write`, async () => {
    for (const options of [OPTIONS, UNSYNCED]) {
      const node = await start(options)
      await prepare(node)
      await publish(node)
      assert.deepEqual((await node.cutPower()).pending(), [1, 0])
    }
  })
}

const PLAIN_PUBLISHES: [string, (node: Node) => Promise<unknown>][] = [
  ['over TCP', (node) => node.publish({})],
  ['over HTTP', (node) => node.call('POST', '/pub?topic=t', '1')],
  ['in a batch', (node) => node.call('POST', '/mpub?topic=t', '1')],
]

for (const [how, publish] of PLAIN_PUBLISHES) {
  test(`a power cut keeps a message that NSQ's client has published ${how}`, async () => {
    const node = await start()
    await publish(node)
    assert.deepEqual((await node.cutPower()).pending(), [1, 0])
  })
}

test("a power cut keeps a schedule's run", async () => {
  const node = await start()
  await node.call('PUT', '/schedule?name=s&topic=t', '{"cron":"0 0 1 1 *","body":"1"}')
  await node.call('POST', '/schedule/run?name=s')
  assert.deepEqual((await node.cutPower()).pending(), [1, 0])
})

test('the control: it takes a plain publish with --ack-after=write, and a job of a queue that asks for less', async () => {
  for (const settings of [undefined, { durability: 'written' }]) {
    const node = await start(settings ? OPTIONS : UNSYNCED)
    if (settings)
      await node.call('PUT', `/channel/declare?${AT}&queue=true`, JSON.stringify({ settings }))
    await node.publish({})
    assert.deepEqual((await node.cutPower()).pending(), [0, 0])
  }
})

const respond = (route: string) => async (node: Node) =>
  node.call('POST', `${route}token=${encodeURIComponent(await node.receive())}`)

const CHANGES: [
  string,
  delay: string,
  (node: Node) => Promise<unknown>,
  left: number[],
  dead: number,
][] = [
  [
    'a cancellation',
    '1h',
    (node) => node.call('POST', `/message/cancel?topic=t&publish_id=a`),
    [0, 0],
    0,
  ],
  [
    'a promotion',
    '1h',
    (node) => node.call('POST', `/message/promote?topic=t&publish_id=a`),
    [1, 0],
    0,
  ],
  ['a finish', '0', respond('/finish?'), [0, 0], 0],
  ['a postponement', '0', respond('/postpone?delay=1h&'), [0, 1], 0],
  ['a dead letter', '0', respond('/reject?'), [0, 0], 1],
  ['an empty', '0', (node) => node.call('POST', `/channel/empty?${AT}`), [0, 0], 0],
  [
    'the drop of a dead letter',
    '0',
    async (node) => {
      await respond('/reject?')(node)
      await node.call('POST', `/dead/drop?${AT}`)
    },
    [0, 0],
    0,
  ],
  [
    'the return of a dead letter',
    '0',
    async (node) => {
      await respond('/reject?')(node)
      await node.call('POST', `/dead/return?${AT}`)
    },
    [1, 0],
    0,
  ],
]

for (const [what, delay, change, left, dead] of CHANGES) {
  test(`a power cut does not undo ${what}`, async () => {
    const node = await start()
    await queue(node)
    await node.call('POST', `/pub?topic=t&id=a&defer=${delay}`, '1')
    await change(node)
    const next = await node.cutPower()
    assert.deepEqual([next.pending(), next.pending('t.c.dead')[0]], [left, dead])
  })
}
