// Generates valid command sequences, delivers them reordered and repeated, and compares the result with the model.

import assert from 'node:assert/strict'

import * as fc from '@tsq/testing/fast-check'

import type { Activity } from '../../src/activity/activity.ts'
import { apply } from '../../src/commands/apply.ts'
import type { Command, Job } from '../../src/commands/command.ts'
import { FanOut } from '../../src/timelines/fan-out.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { activityId, Stamps } from '../../src/activity/ids.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import type { Change, Store } from '../../src/store/store.ts'
import { Cleaner } from '../../src/timelines/cleaner.ts'
import { PulledFeeds } from '../../src/timelines/pulled.ts'
import { readEntries, readTexts } from '../../src/timelines/timeline.ts'
import { Model } from './model.ts'

export const FEEDS = ['user:1', 'user:2', 'timeline:1', 'timeline:2'] as FeedId[]
const [ONE, TWO] = FEEDS as [FeedId, FeedId]
const FIELDS = ['likes', 'text']

/** Each belongs to one feed; the last to none, because it is only sent. */
const ACTIVITIES = [ONE, ONE, ONE, TWO, TWO, undefined].map((feed, at) => {
  const foreignId = `post:${at % 2}`
  const id = activityId(1_000_000 * (at + 1), foreignId)
  return { feed, activity: { id, foreign_id: foreignId } }
})

const feed = fc.constantFrom(...FEEDS)
const fewFeeds = fc.uniqueArray(feed, { maxLength: 2 })
const which = fc.nat(ACTIVITIES.length - 1)
const field = fc.constantFrom(...FIELDS)

type Action =
  | { readonly op: 'add'; readonly which: number; readonly to: FeedId[] }
  | {
      readonly op: 'remove' | 'remove foreign' | 'hide'
      readonly which: number
      readonly feed: FeedId
    }
  | { readonly op: 'replace'; readonly which: number }
  | { readonly op: 'set'; readonly which: number; readonly field: string; readonly value: number }
  | { readonly op: 'unset'; readonly which: number; readonly field: string }
  | { readonly op: 'send'; readonly which: number; readonly to: FeedId[]; readonly notTo: FeedId[] }
  | {
      readonly op: 'follow'
      readonly source: FeedId
      readonly target: FeedId
      readonly copy: number
    }
  | {
      readonly op: 'unfollow'
      readonly source: FeedId
      readonly target: FeedId
      readonly keep: boolean
    }
  | { readonly op: 'visit'; readonly feed: FeedId }

/** A random action, independent of the current state. */
export const action: fc.Arbitrary<Action> = fc.oneof(
  { weight: 4, arbitrary: fc.record({ op: fc.constant('add' as const), which, to: fewFeeds }) },
  { weight: 2, arbitrary: fc.record({ op: fc.constant('remove' as const), which, feed }) },
  fc.record({ op: fc.constant('remove foreign' as const), which, feed }),
  fc.record({ op: fc.constant('hide' as const), which, feed }),
  fc.record({ op: fc.constant('replace' as const), which }),
  {
    weight: 2,
    arbitrary: fc.record({ op: fc.constant('set' as const), which, field, value: fc.nat() }),
  },
  fc.record({ op: fc.constant('unset' as const), which, field }),
  fc.record({ op: fc.constant('send' as const), which, to: fewFeeds, notTo: fewFeeds }),
  {
    weight: 3,
    arbitrary: fc.record({
      op: fc.constant('follow' as const),
      source: feed,
      target: feed,
      copy: fc.constantFrom(0, 1_000),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      op: fc.constant('unfollow' as const),
      source: feed,
      target: feed,
      keep: fc.boolean(),
    }),
  },
  fc.record({ op: fc.constant('visit' as const), feed }),
)

const follower = fc.constantFrom(...FEEDS.slice(1))
const activityOfOne = fc.nat(2)
/** Actions on one feed, so that it often crosses the pull threshold. */
export const actionOnOneFeed: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.record({
      op: fc.constant('add' as const),
      which: activityOfOne,
      to: fc.constant<FeedId[]>([]),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      op: fc.constant('remove' as const),
      which: activityOfOne,
      feed: fc.constant(ONE),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      op: fc.constant('follow' as const),
      source: follower,
      target: fc.constant(ONE),
      copy: fc.constantFrom(0, 1_000),
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      op: fc.constant('unfollow' as const),
      source: follower,
      target: fc.constant(ONE),
      keep: fc.boolean(),
    }),
  },
  { weight: 3, arbitrary: fc.record({ op: fc.constant('visit' as const), feed: follower }) },
)

/** The command for an action; undefined if the API would not issue it in this state. */
export function commandFor(
  model: Model,
  given: Action,
  at: string,
  index: number,
): Command | undefined {
  if (given.op === 'follow' || given.op === 'unfollow') {
    return given.source === given.target ? undefined : { v: 1, at, ...given }
  }
  if (given.op === 'visit') return { v: 1, at, ...given }
  const { feed: owner, activity: named } = ACTIVITIES[given.which]!
  const { id, foreign_id: foreignId } = named
  const exists = model.isAnywhere(id)
  const activity = { ...named, text: `said in ${index}` } as unknown as Activity
  switch (given.op) {
    case 'add': {
      const to = given.to.filter((one) => one !== owner)
      if (exists || (owner === undefined && to.length === 0)) return undefined
      return { v: 1, op: 'add', at, activity, to, ...(owner === undefined ? {} : { feed: owner }) }
    }
    case 'remove':
      return { v: 1, op: 'remove', at, feed: given.feed, id }
    case 'hide':
      return { v: 1, op: 'remove', at, feed: given.feed, id, hide: true }
    case 'remove foreign':
      return { v: 1, op: 'remove', at, feed: given.feed, foreignId }
    case 'replace':
      return exists ? { v: 1, op: 'replace', at, activity } : undefined
    case 'set':
      if (!exists) return undefined
      return { v: 1, op: 'change', at, id, set: { [given.field]: given.value }, unset: [] }
    case 'unset':
      return exists ? { v: 1, op: 'change', at, id, set: {}, unset: [given.field] } : undefined
    case 'send':
      break
  }
  if (owner === undefined || !exists) return undefined
  // The API sends an activity only to targets that do not have it.
  const to = given.to.filter((one) => one !== owner && !model.postedIn(one).has(id))
  const notTo = given.notTo.filter((one) => one !== owner && !to.includes(one))
  return { v: 1, op: 'send', at, feed: owner, id, foreignId, to, notTo }
}

/** How a batch is delivered: which messages, and what happens to them. */
export interface Delivery {
  /** The position and size of the batch in the queue. */
  readonly from: number
  readonly count: number
  readonly isJobs: boolean
  /** Simulates a crash after the write, with this many jobs published. The batch is redelivered. */
  readonly killedAfter: number | undefined
  /** Whether continuations of the jobs run in the same batch. */
  readonly shouldContinue: boolean
}

const deliveryFrom = (from: fc.Arbitrary<number>): fc.Arbitrary<Delivery> =>
  fc.record({
    from,
    count: fc.integer({ min: 1, max: 4 }),
    isJobs: fc.boolean(),
    killedAfter: fc.option(fc.nat(3), { nil: undefined, freq: 3 }),
    shouldContinue: fc.boolean(),
  })

export const delivery = deliveryFrom(fc.nat(50))
/** Almost in queue order. */
export const promptDelivery = deliveryFrom(fc.constantFrom(0, 0, 0, 1, 3))

/** Delays writes, so that reads overlap them. */
class SlowStore extends MemoryStore {
  override async write(changes: readonly Change[]): Promise<void> {
    for (let turn = 0; turn < 20; turn++) await Promise.resolve()
    await super.write(changes)
  }
}

/** Runs the given deliveries, drains both queues, and compares the store with the model. */
export async function runScenario(
  actions: readonly Action[],
  deliveries: readonly Delivery[],
  pushedFollowers: number,
): Promise<void> {
  const model = new Model()
  const stamps = new Stamps(() => 1_000)
  const commands: Command[] = []
  for (const [index, given] of actions.entries()) {
    const command = commandFor(model, given, stamps.next(), index)
    if (command === undefined) continue
    model.do(command)
    commands.push(command)
  }
  await using store = new SlowStore()
  const fanOut = new FanOut(store, { ...DEFAULT_LIMITS, pushedFollowers }, undefined, 2)
  const jobs: Job[] = []
  const deliver = async <Message>(
    queue: Message[],
    { from, count, killedAfter, shouldContinue }: Omit<Delivery, 'isJobs'>,
    run: (messages: Message[], shouldContinue: boolean) => Promise<Job[]>,
  ): Promise<void> => {
    const start = from % Math.max(1, queue.length)
    const messages = queue.slice(start, start + count)
    const next = await run(messages, shouldContinue)
    jobs.push(...next.slice(0, killedAfter))
    if (killedAfter === undefined) for (const one of messages) queue.splice(queue.indexOf(one), 1)
  }
  const runCommands = (some: Command[]): Promise<Job[]> => apply(store, some)
  const runJobs = async (some: Job[], shouldContinue: boolean): Promise<Job[]> =>
    (await fanOut.runSome(some, Number.POSITIVE_INFINITY, () => shouldContinue)).next
  for (const one of deliveries) {
    await (one.isJobs ? deliver(jobs, one, runJobs) : deliver(commands, one, runCommands))
  }
  const whole = { from: 0, count: 3, killedAfter: undefined, shouldContinue: false }
  while (commands.length > 0) await deliver(commands, whole, runCommands)
  while (jobs.length > 0) await deliver(jobs, whole, runJobs)

  await compare(store, model)
  // Cleaning tombstones and pull markers must not change any feed.
  const cleaner = new Cleaner(store)
  for (let round = 0; round < 2; round++) while (!(await cleaner.step()));
  await compare(store, model)
}

async function compare(store: Store, model: Model): Promise<void> {
  const pulled = new PulledFeeds(store, 100)
  for (const one of FEEDS) {
    const entries = await readEntries(store, one, { limit: 100 }, await pulled.of(one))
    const texts = await readTexts(
      store,
      entries.map(({ id }) => id),
    )
    assert.deepEqual(
      texts.map((text) => JSON.parse(text ?? 'null') as unknown),
      model.read(one),
      one,
    )
  }
}
