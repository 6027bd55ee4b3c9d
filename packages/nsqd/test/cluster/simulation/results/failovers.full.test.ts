// A wait for a result, and a stop, meet a log in each situation of a failover.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { SILENCES_MS } from '../changes/scenario.ts'
import { type Situation, SITUATIONS } from '../changes/situations.ts'
import { QUEUE, World } from '../changes/world.ts'
import type { SimulatedNode } from '../node.ts'
import { clientOf } from './stages.ts'

const FAILOVER_MS = 25_000
/** Longer than a queue's first delay before a retry. */
const RETRY_MS = 45_000
/** For each rule. With 21 it meets every situation, and with 63 each of those with every silence. */
const COUNT = Number(process.env['TSQ_SCENARIOS'] ?? 4)
const ALWAYS = SITUATIONS.filter(({ name }) => /^the shard is served|step copy$/.test(name))
const STOP = { op: 'cancel', id: 'running', running: true, token: 'once' }

type Play = (
  world: World,
  enter: () => Promise<SimulatedNode>,
  situation: Situation,
) => Promise<void>

/** Without partitions, only the node that has a job delivers it. Returns the ids of the jobs that have run. */
async function workEverywhere(world: World, result: string): Promise<string[]> {
  await world.cluster.timeline.pass(RETRY_MS)
  const ids: string[] = []
  for (const node of world.cluster.listening) {
    for (let before = -1; before < ids.length;) {
      before = ids.length
      ids.push(...(await clientOf(world, node).work(result)))
    }
  }
  return ids
}

/** The run finishes in the situation, and its node is destroyed as soon as it has told the result. */
const finish: Play = async (world, enter) => {
  const { timeline } = world.cluster
  const client = clientOf(world)
  const early = client.result('running')
  await timeline.pass(500)
  const node = await enter()
  const there = clientOf(world, node)
  const told = there.result('running').finally(() => node.kill())
  const tokens = [{ token: world.token, result_json: '"first"' }]
  void there.request('POST /finish', { tokens })
  await timeline.until(() => node.clock.isDead, 10_000)
  node.kill()
  await timeline.pass(FAILOVER_MS)
  await world.observe()
  // If the finish is lost, the job runs again.
  await client.respond('requeue', world.token)
  await workEverywhere(world, '"second"')
  const answers = [await client.answerOf(early), await client.answerOf(told)]
  const last = await client.answerOf(client.result('running'))
  assert.match(last, /^"(first|second)"$/)
  assert.deepEqual(answers, [last, last])
}

/** No node is destroyed, so only nsqd itself can end a watch that would otherwise wait for ever. */
const wait: Play = async (world, enter) => {
  const { timeline } = world.cluster
  const client = clientOf(world)
  const waits = world.cluster.listening.map((node) => clientOf(world, node).result('running'))
  await timeline.pass(500)
  waits.push(clientOf(world, await enter()).result('running'))
  await timeline.pass(2 * FAILOVER_MS)
  await client.respond('finish', world.token, { result_json: '"done"' })
  await workEverywhere(world, '"done"')
  for (const one of waits) assert.equal(await client.answerOf(one), '"done"')
}

/** The node is destroyed at the moment of its reply, and the caller repeats the call. */
const stop: Play = async (world, enter, { isPartitioned }) => {
  const { timeline } = world.cluster
  const client = clientOf(world)
  const node = await enter()
  const attempt = clientOf(world, node).attempt(STOP)
  const first = await timeline.wait(attempt.finally(() => node.kill()))
  await timeline.pass(FAILOVER_MS)
  await world.observe()
  const isConfirmed = first?.outcome === 'done'
  if (isConfirmed) {
    const job = await client.find('running')
    assert.ok(job?.stopping === true || job?.state === 'cancelled', JSON.stringify(job))
  }
  const second = await client.call(STOP)
  // The tokens of a log without partitions end with its owner.
  if (isConfirmed && isPartitioned)
    assert.deepEqual([second.outcome, second.result], ['done', first.result])
  const renewal = await client.respond('extend', world.token)
  assert.ok(renewal.stop === true || renewal.outcome !== 'ok', JSON.stringify(renewal))
  await client.respond('requeue', world.token)
  assert.ok(!(await workEverywhere(world, '1')).includes('running'), 'it has run again')
  assert.equal(await client.answerOf(client.result('running')), 'cancelled')
  if (isPartitioned && second.outcome === 'done')
    assert.equal((await client.call(STOP)).result, second.result)
}

const PLAYS = {
  'a result is never contradicted': finish,
  'a wait gets its result': wait,
  'a stop holds, and can be repeated': stop,
}

async function run(play: Play, situation: Situation, silenceMs: number): Promise<void> {
  const world = await World.start(SEED, situation.isPartitioned === true)
  const { nats, history } = world.cluster
  await world.must(world.holder, `PUT /topic/settings?${QUEUE}&cluster=true`, {
    keep_results: true,
  })
  const ownStream = world.holder.replication.streamName!
  const silence = (): void => {
    const isInShard = situation.isPartitioned ?? world.holder.coordinator.catalog.get('q')?.layout
    if (silenceMs > 0)
      nats.elect(isInShard ? [...nats.shards.byName.keys()] : [ownStream], silenceMs)
  }
  await play(world, () => situation.enter(world, silence), situation)
  assert.deepEqual(history.violations, [])
}

for (const [index, [rule, play]] of Object.entries(PLAYS).entries()) {
  const cases = ALWAYS.map((situation) => ({ situation, silenceMs: 0 }))
  for (let i = 0; i < COUNT; i++) {
    const at = (SEED * 3 + index) * COUNT + i
    const silenceMs = SILENCES_MS[(at + Math.floor(at / SITUATIONS.length)) % SILENCES_MS.length]!
    cases.push({ situation: SITUATIONS[at % SITUATIONS.length]!, silenceMs })
  }
  for (const { situation, silenceMs } of cases) {
    test(`${rule} while ${situation.name}, silent for ${silenceMs} ms`, () =>
      run(play, situation, silenceMs))
  }
}
