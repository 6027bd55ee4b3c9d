// A local topic never waits for NATS, also where it shares a connection or a start with a replicated one.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { awaitOpening } from '../../src/http/middleware/await-opening.ts'
import type { Transport, TransportEvents } from '../../src/session/transport.ts'
import { CatchUp } from '../../src/shared-topics/catch-up.ts'
import { SharedNames } from '../../src/shared-topics/shared-names.ts'
import { overNats } from '../../src/shared-topics/sources.ts'
import { SimulatedApi } from '../support/simulated-api.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import { LOCAL_TOPIC, type SimulatedNode } from './simulation/node.ts'

async function oneNode() {
  const cluster = new SimulatedCluster(SEED)
  const node = cluster.add()
  await cluster.timeline.until(() => node.isListening, 10_000)
  await cluster.change({ kind: 'create' }, 'r')
  const loseQuorum = (ms = Infinity) => (cluster.nats.noQuorumUntilMs = cluster.timeline.now + ms)
  return { cluster, timeline: cluster.timeline, node, loseQuorum }
}

/** Unlike the simulation's client, it reads on after an error. Records the first word of each response. */
function connect(node: SimulatedNode) {
  const responses: string[] = []
  let events!: TransportEvents
  const close = () =>
    void (responses.at(-1) === 'closed' || (responses.push('closed'), events.onClosed()))
  const transport = {
    remoteHost: '127.0.0.1',
    pendingBytes: 0,
    heldBytes: 0,
    start: (given: TransportEvents) => (events = given),
    write(pieces: Uint8Array[], written: () => void) {
      for (let rest = Buffer.concat(pieces); rest.length > 0;) {
        const end = 4 + rest.readUInt32BE()
        const word = rest.toString('latin1', 8, end).split(' ')[0]!
        if (word !== '_heartbeat_') responses.push(word)
        rest = rest.subarray(end)
      }
      node.clock.soon(written)
    },
    pause() {},
    resume() {},
    discardInput() {},
    end: () => node.clock.soon(close),
    destroy: () => node.clock.soon(close),
  }
  node.sessions.open(transport as unknown as Transport)
  events.onBytes(Buffer.from('  V2'))
  const send = (line: string, body?: string) => {
    const size = Buffer.alloc(body === undefined ? 0 : 4)
    if (body !== undefined) size.writeUInt32BE(body.length)
    events.onBytes(Buffer.concat([Buffer.from(`${line}\n`), size, Buffer.from(body ?? '')]))
  }
  /** One publish for each letter: `r` to a replicated topic, `l` to the local one, `!` to an invalid name. */
  const publish = (letters: string) => {
    for (const one of letters) send(`PUB ${{ r: 'r', l: LOCAL_TOPIC }[one] ?? one}`, 'm')
  }
  return { responses, send, publish }
}

const storedOn = ({ broker }: SimulatedNode) => broker.find(LOCAL_TOPIC)?.stats().messageCount ?? 0
const FAILED = 'E_PUB_FAILED'

for (const [letters, expected] of [
  ['rll', [FAILED, 'OK', 'OK']],
  ['lrrlrl', ['OK', FAILED, FAILED, 'OK', FAILED, 'OK']],
  ['rlrr', [FAILED, 'OK']],
  ['rrr', [FAILED]],
  ['rl!l', [FAILED, 'OK']],
] as const) {
  test(`without a quorum, the publishes ${letters} get an OK for each stored local message`, async () => {
    const { node, timeline, loseQuorum } = await oneNode()
    loseQuorum()
    const { publish, responses } = connect(node)
    publish(letters)
    await timeline.pass(20_000)
    assert.deepEqual(responses, [...expected, 'closed'])
    assert.equal(storedOn(node), responses.filter((one) => one === 'OK').length)
  })
}

test('they also get it when nsqd stops waiting for the replicated one', async () => {
  const { node, timeline, loseQuorum } = await oneNode()
  loseQuorum()
  const { publish, responses } = connect(node)
  publish('rlr')
  await timeline.pass(100)
  await timeline.wait(node.sessions.close())
  assert.deepEqual(responses, [FAILED, 'OK', 'closed'])
})

for (const agent of ['pynsq/0.9.1', 'nsqjs/0.13.0']) {
  test(`${agent} stops reading at an error, so nothing is stored behind its replicated publish`, async () => {
    const { node, timeline, loseQuorum } = await oneNode()
    const { publish, send, responses } = connect(node)
    send('IDENTIFY', JSON.stringify({ user_agent: agent }))
    publish('rlrl')
    await timeline.pass(1_000)
    assert.deepEqual(responses.splice(0), ['OK', 'OK', 'OK', 'OK', 'OK'])
    loseQuorum()
    publish('lrl')
    await timeline.pass(20_000)
    assert.deepEqual([responses, storedOn(node)], [['OK', FAILED, 'closed'], 3])
  })
}

for (const [outageMs, outcome] of [
  [5_000, [['OK'], ['OK'], ['OK']]],
  [
    Infinity,
    [
      [FAILED, 'closed'],
      ['E_SUB_FAILED', 'closed'],
      ['E_INVALID', 'closed'],
    ],
  ],
] as const) {
  test(`a node that starts in an outage of ${outageMs} ms holds only the commands for replicated topics`, async () => {
    const { cluster, node: before, timeline, loseQuorum } = await oneNode()
    await cluster.change({ kind: 'set', values: { max_delay: '48h' } }, 'r')
    await timeline.wait(before.stop())
    loseQuorum(outageMs)
    const node = cluster.restart(before)
    const [local, ...held] = [connect(node), connect(node), connect(node), connect(node)]
    local.publish('l')
    held[0].publish('r')
    held[1].send('SUB r c')
    // Only the topic's own setting allows this delay.
    held[2].send('DPUB r 86400000', 'm')
    await timeline.pass(100)
    assert.deepEqual(
      [local, ...held].map(({ responses }) => responses),
      [['OK'], [], [], []],
    )
    await timeline.pass(20_000)
    assert.deepEqual(
      held.map(({ responses }) => responses),
      outcome,
    )
  })
}

test('and over HTTP, where an overview waits only until NATS has failed a request', async () => {
  const { cluster, node: before, timeline, loseQuorum } = await oneNode()
  before.kill()
  loseQuorum()
  const node = cluster.restart(before)
  const answered: string[] = []
  const targets = [
    `/pub?topic=${LOCAL_TOPIC}`,
    '/ping',
    '/stats',
    '/stats?topic=r',
    '/pub?topic=r',
    '/drain',
  ]
  for (const target of targets) {
    const { pathname: path, searchParams: query } = new URL(target, 'http://node')
    const handle = () => void answered.push(target)
    const [route] = awaitOpening([{ method: 'GET', path, handle }], node.replication)
    void route!.handle({ query } as never)
  }
  for (const [ms, count] of [
    [0, 2],
    [10_000, 3],
    [6_000, 6],
  ] as const) {
    await timeline.pass(ms)
    assert.deepEqual(answered, targets.slice(0, count))
  }
})

test('a node that stops without a quorum waits for one while it still serves local topics', async () => {
  const { cluster, node, timeline, loseQuorum } = await oneNode()
  cluster.useLocalTopic()
  await timeline.pass(1_000)
  loseQuorum()
  const stopped = node.stop()
  await timeline.until(() => node.broker.isStopping, 60_000, 10)
  const closedMs = timeline.now
  await timeline.wait(stopped)
  assert.ok(
    timeline.now - closedMs < 3_000,
    `its ports were closed for ${timeline.now - closedMs} ms`,
  )
  assert.deepEqual(cluster.history.violations, [])
})

const namesOf = ({ broker, files }: SimulatedNode) =>
  new SharedNames('/data', {
    files,
    clock: broker.clock,
    logger: broker.logger,
    find: (name) => broker.find(name),
  })

test('a new node that trusts only NATS gets the local topics of the others once it has a quorum', async () => {
  const { cluster, node: other, timeline, loseQuorum } = await oneNode()
  const api = new SimulatedApi(other, { sharedNames: namesOf(other) })
  // As Admin sends them.
  const forAll = `topic=${LOCAL_TOPIC}&cluster=true&request_id=${'0'.repeat(8)}${'-0000'.repeat(3)}-${'0'.repeat(12)}`
  for (const target of [
    `/topic/create?${forAll}-topic`,
    `/channel/create?channel=c&${forAll}-create`,
    `/channel/create?channel=own&topic=${LOCAL_TOPIC}`,
  ])
    assert.equal((await timeline.wait(api.request('POST', target))).status, 200)
  loseQuorum(5_000)
  const node = cluster.add()
  const { broker, replication } = node
  const catchUp = new CatchUp({
    broker,
    names: namesOf(node),
    source: overNats(replication, broker.clock, 60_000),
    restored: undefined,
    requestTimeoutMs: 60_000,
    signal: new AbortController().signal,
  })
  await timeline.wait(catchUp.run())
  assert.deepEqual([...broker.find(LOCAL_TOPIC)!.channels.keys()], ['c'])
})
