// A job call meets a log in some situation, and its node is destroyed at the moment of the reply. The
// caller never gets that reply, and repeats the call with its token. The change must then have been made
// exactly once, and in a partitioned topic the caller must hear `done`.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { JobReply } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import type { SimulatedNode } from '../node.ts'
import { SILENCES_MS } from './scenario.ts'
import { type Situation, SITUATIONS } from './situations.ts'
import { World } from './world.ts'

/** The job of each call, and what `World.observe` shows of it afterwards. */
const CHANGES = {
  cancel: { id: 'deferred', state: undefined, deferredCount: 0 },
  promote: { id: 'deferred', state: 'pending', deferredCount: 0 },
  retry: { id: 'dead', state: 'pending', deferredCount: 1 },
  drop: { id: 'dead', state: undefined, deferredCount: 1 },
  rerun: { id: 'finished', state: 'pending', deferredCount: 1 },
  replace: { id: 'deferred', state: 'pending', deferredCount: 0 },
} as const
type Op = keyof typeof CHANGES

const CASES = SILENCES_MS.flatMap((silenceMs) =>
  SITUATIONS.map((situation) => ({ situation, silenceMs })),
)
const COUNT = Math.min(Number(process.env['TSQ_SCENARIOS'] ?? 2), CASES.length)
const SERVED = SITUATIONS.filter(({ name }) => name.endsWith('is served'))

async function run(op: Op, situation: Situation, silenceMs: number): Promise<void> {
  const world = await World.start(SEED, situation.isPartitioned === true)
  const { nats, timeline, history } = world.cluster
  const { id, state, deferredCount } = CHANGES[op]
  const call = { op, topic: 'q', channel: 'c', id, token: 'once' }
  const body = { calls: [op === 'replace' ? { ...call, body: 'new' } : call] }
  const replies: (JobReply | undefined)[] = []
  const send = async (node: SimulatedNode, onReply?: () => void): Promise<void> => {
    const response = await world.send(node, 'POST /calls', body, onReply)
    replies.push((response.body as { replies?: JobReply[] }).replies?.[0])
  }
  const ownStream = world.holder.replication.streamName!
  const node = await situation.enter(world, () => {
    const isInShard = situation.isPartitioned ?? world.holder.coordinator.catalog.get('q')?.layout
    if (silenceMs > 0)
      nats.elect(isInShard ? [...nats.shards.byName.keys()] : [ownStream], silenceMs)
  })
  await send(node, () => node.kill())
  node.kill()
  const what = (): string =>
    `${op} while ${situation.name}, silent for ${silenceMs} ms, seed ${SEED}: ${JSON.stringify(replies)}`
  const check = async (): Promise<void> => {
    const seen = await world.observe()
    assert.deepEqual([seen[id], seen['deferredCount']], [state, deferredCount], what())
  }
  await timeline.pass(25_000)
  if (replies[0]?.outcome === 'done') await check()
  else await world.observe()
  await send(world.cluster.listening.at(-1)!)
  assert.ok([undefined, 'unknown', 'done'].includes(replies[0]?.outcome), what())
  // The tokens of a log without partitions end with its owner, so only the state is checked there.
  const allowed = situation.isPartitioned ? ['done'] : ['done', 'unchanged', 'absent']
  assert.ok(allowed.includes(replies[1]?.outcome ?? ''), what())
  await timeline.pass(3_000)
  await check()
  assert.deepEqual(history.violations, [], what())
}

for (const [index, op] of (Object.keys(CHANGES) as Op[]).entries()) {
  test(`a repeated ${op} is done once, although its first node is destroyed`, async () => {
    for (const situation of SERVED) await run(op, situation, 0)
    for (let i = 0; i < COUNT; i++) {
      const { situation, silenceMs } = CASES[(SEED + index * COUNT + i) % CASES.length]!
      await run(op, situation, silenceMs)
    }
  })
}
