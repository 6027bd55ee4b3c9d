// One scenario: a request meets a log in some situation, and its node is destroyed at the moment of
// the response. What was confirmed must hold, and what was refused must be safe to repeat.
//
// A calm cluster is the oracle. It shows the state before and after the request, and what a
// confirmation looks like.

import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'

import type { ChangeRequest } from './requests.ts'
import type { Situation } from './situations.ts'
import { type Reply, World } from './world.ts'

/** Not at all, for less than `--quorum-timeout`, and for more. */
export const SILENCES_MS = [0, 3_000, 20_000]
/** Until the other nodes have seen the failure, and the silence has ended. */
const FAILOVER_MS = 25_000

const OUTCOMES = new Set([
  'result',
  'results',
  'outcome',
  'cancelled',
  'promoted',
  'returned',
  'dropped',
])

type State = Awaited<ReturnType<World['observe']>>

export interface Expected {
  readonly before: State
  readonly after: State
  readonly reply: Reply
}

async function prepare(seed: number, request: ChangeRequest, isPartitioned: boolean) {
  const world = await World.start(seed, isPartitioned)
  for (const line of request.before)
    await world.must(world.holder, line, line.includes('/pub') ? {} : undefined)
  await world.cluster.timeline.pass(2_000)
  return world
}

export async function expectationOf(seed: number, request: ChangeRequest): Promise<Expected> {
  const world = await prepare(seed, request, true)
  const before = await world.observe()
  const body = await world.must(world.holder, request.lineIn(world), request.body)
  await world.cluster.timeline.pass(5_000)
  const after = await world.observe()
  assert.notDeepEqual(
    after,
    before,
    `${request.name} changes nothing: give it a sample in requests.ts`,
  )
  return { before, after, reply: { status: 200, body } }
}

/** The parts of a response that say whether something was changed. */
function gistOf(value: unknown, name = ''): unknown {
  if (Array.isArray(value)) return value.map((one) => gistOf(one))
  if (typeof value === 'number') return value > 0
  if (typeof value !== 'object' || value === null)
    return name === 'result' || name === 'outcome' ? value : undefined
  const parts = Object.entries(value).filter(([key]) => OUTCOMES.has(key))
  return Object.fromEntries(parts.map(([key, one]) => [key, gistOf(one, key)]))
}

/** Returns what went wrong, and whether the node confirmed the change. */
export async function runChange(
  seed: number,
  request: ChangeRequest,
  expected: Expected,
  situation: Situation,
  silenceMs: number,
): Promise<{ violations: string[]; isConfirmed: boolean }> {
  const world = await prepare(seed, request, situation.isPartitioned === true)
  const { nats, timeline, history } = world.cluster
  const ownStream = world.holder.replication.streamName!
  const silence = (): void => {
    const isInShard = situation.isPartitioned ?? world.holder.coordinator.catalog.get('q')?.layout
    if (silenceMs > 0)
      nats.elect(isInShard ? [...nats.shards.byName.keys()] : [ownStream], silenceMs)
  }
  const confirms = ({ status, body }: Reply): boolean =>
    status === 200 &&
    isDeepStrictEqual(gistOf(body), gistOf(expected.reply.body)) &&
    !(situation.lacksLog === true && body.missing !== undefined)
  /** The whole cluster has nothing left to change, so the first attempt must have worked. */
  const findsNothing = ({ status, body }: Reply): boolean =>
    request.isForCluster &&
    request.namesJob &&
    (status === 404 || (status === 200 && body.missing === undefined))

  // A node that is asked alone answers only for the logs that it has.
  const isForCluster = request.isForCluster || situation.lacksLog === true
  const node = await situation.enter(world, silence)
  const replies: Reply[] = []
  let isConfirmed = false
  const onReply = (reply: Reply): void => {
    isConfirmed = confirms(reply) || findsNothing(reply)
    if (replies.push(reply) === 2 || isConfirmed) node.kill()
  }
  for (let i = 0; i < 2 && !node.isStopping; i++)
    await world.send(node, request.lineIn(world, isForCluster), request.body, onReply)
  node.kill()
  await timeline.pass(FAILOVER_MS)

  const expect = async (what: string, ...allowed: State[]): Promise<void> => {
    const state = await world.observe()
    if (allowed.some((one) => isDeepStrictEqual(state, one))) return
    const wrong = Object.entries(state).filter(
      ([key, value]) => !isDeepStrictEqual(value, expected.after[key]),
    )
    const responses = replies.map(
      ({ status, body }) => `${status} ${JSON.stringify(body).slice(0, 150)}`,
    )
    history.violations.push(`${what}: ${JSON.stringify(wrong)} after ${responses.join(', ')}`)
  }
  if (isConfirmed) {
    await expect('a confirmed change is lost', expected.after)
  } else {
    await world.observe()
    // A replicated topic is emptied or moved on one node only, and either survivor may have the log.
    let isRepeated = false
    for (const other of world.cluster.listening)
      if (confirms(await world.send(other, request.lineIn(world, true), request.body)))
        isRepeated = true
    await timeline.pass(3_000)
    await expect(
      'a repeated change is wrong',
      expected.after,
      ...(isRepeated ? [] : [expected.before]),
    )
  }
  const prefix = `${request.name} while ${situation.name}, silent for ${silenceMs} ms`
  return { violations: history.violations.map((text) => `${prefix}: ${text}`), isConfirmed }
}
