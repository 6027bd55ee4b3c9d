// Any of three replicated nodes answers a job call as one node does.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { JobReply } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { SimulatedCluster } from '../../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../../cluster/simulation/node.ts'
import { SimulatedApi } from '../../support/simulated-api.ts'
import { checkOutcomes, Client, SETTINGS, type Setup } from './outcomes.ts'

const IDS = Array.from({ length: 24 }, (_, i) => `job-${i}`)

async function start(partitions: number) {
  const cluster = await SimulatedCluster.start(SEED)
  const { timeline, listening: nodes, random } = cluster
  const apis = new Map(nodes.map((node) => [node, new SimulatedApi(node)]))
  const sendTo = async (node: SimulatedNode, line: string, body?: string): Promise<string> => {
    const [method, target] = line.split(' ') as [string, string]
    const { status, text } = await timeline.wait(apis.get(node)!.request(method, target, body))
    assert.equal(status, 200, `${line}: ${text}`)
    return text
  }
  let turn = 0
  let receiver = nodes[0]!
  const setup: Setup = {
    topic: 'q',
    pause: () => timeline.pass(100),
    async send(line, body) {
      // Without partitions, only the node that has a job delivers it and knows its lease.
      if (line.startsWith('POST /receive')) receiver = nodes[turn++ % nodes.length]!
      const isCall = line === 'POST /calls'
      // Jobs are listed by time, so each gets its own.
      await timeline.pass(5)
      return sendTo(isCall ? random.pick(nodes) : receiver, line, body)
    },
  }
  const declaration = JSON.stringify({ settings: SETTINGS, defaults: { partitions } })
  await setup.send('PUT /channel/declare?topic=q&channel=c&queue=true', declaration)
  await timeline.pass(30_000)
  const callAll = async (calls: readonly object[], node = nodes[0]!): Promise<JobReply[]> => {
    const text = await sendTo(node, 'POST /calls', JSON.stringify({ calls }))
    return (JSON.parse(text) as { replies: JobReply[] }).replies
  }
  return { cluster, nodes, setup, callAll }
}

const callsFor = (op: string): object[] =>
  IDS.map((id) => ({ op, topic: 'q', channel: 'c', id, ...(op !== 'find' && { token: id }) }))

for (const partitions of [1, 6, 0]) {
  test(`each outcome of each call, with ${partitions} partitions`, async () => {
    await checkOutcomes((await start(partitions)).setup)
  })
}

test('calls for pending jobs ask only their leaders, with one request to each', async (t) => {
  const { nodes, setup, callAll } = await start(6)
  for (const id of IDS) await new Client(setup).add(id, { delay_ms: 3_000_000 })
  const { mock } = t.mock.method(nodes[0]!.coordinator.routes, 'sendJobs')
  for (const [op, result] of Object.entries({
    find: 'delayed',
    promote: 'promoted',
    cancel: 'cancelled',
  })) {
    mock.resetCalls()
    const replies = await callAll(callsFor(op))
    assert.deepEqual(
      new Set(replies.map((one) => 'result' in one && one.result)),
      new Set([result]),
    )
    assert.equal(mock.callCount(), 2)
    const sent = mock.calls.flatMap(({ arguments: [, one] }) => (one as { calls: object[] }).calls)
    assert.ok(sent.length < IDS.length)
  }
})

test('with one partition, every call is one request to the leader', async (t) => {
  const { cluster, nodes, setup, callAll } = await start(1)
  await new Client(setup).add('job', { delay_ms: 3_000_000 })
  const leader = nodes.find(({ broker }) => broker.find('q')!.parts.length > 1)!
  const entry = nodes.find((node) => node !== leader)!
  const { mock } = t.mock.method(entry.coordinator.routes, 'sendJobs')
  const byId = ['find', 'promote', 'retry', 'rerun', 'drop', 'cancel'].flatMap((op) =>
    ['job', 'unknown'].map((id) => ({ op, id })),
  )
  const calls = [...byId, { op: 'counts' }, { op: 'list' }].map((one) => ({
    ...one,
    topic: 'q',
    channel: 'c',
  }))
  for (const call of calls) {
    mock.resetCalls()
    const [reply] = await callAll([call], entry)
    assert.match(reply!.outcome, /^(done|unchanged|absent)$/, call.op)
    const asked = mock.calls.map(({ arguments: [id] }) => id)
    assert.deepEqual(asked, [leader.coordinator.peers.self.id], JSON.stringify(call))
  }

  await new Client(setup).add('later', { delay_ms: 3_000_000 })
  leader.kill()
  const find = { op: 'find', topic: 'q', channel: 'c', id: 'later', timeout_ms: 500 }
  const outcomes: string[] = []
  while (outcomes.length < 60 && outcomes.at(-1) !== 'unchanged') {
    outcomes.push((await callAll([find], entry))[0]!.outcome)
    await cluster.timeline.pass(500)
  }
  assert.deepEqual([...new Set(outcomes)], ['unknown', 'unchanged'])
})

test('a node that has failed delays only its own calls, and makes no job absent', async () => {
  const { cluster, nodes, setup, callAll } = await start(6)
  for (const id of IDS) await new Client(setup).add(id)
  nodes[2]!.link.cutUntilMs = cluster.timeline.now + 60_000
  nodes[2]!.kill()
  const startMs = cluster.timeline.now
  const replies = await callAll(callsFor('find'))
  assert.ok(cluster.timeline.now - startMs < 1_000)
  const outcomes = new Set(replies.map(({ outcome }) => outcome))
  assert.deepEqual(
    [outcomes.has('unchanged'), outcomes.has('absent'), outcomes.size],
    [true, false, 2],
  )
  const [counts] = await callAll([{ op: 'counts', topic: 'q', channel: 'c', timeout_ms: 500 }])
  assert.equal(counts!.outcome, 'unknown')
})
