import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import type { Activity } from '../../src/activity/activity.ts'
import { activityId, Stamps } from '../../src/activity/ids.ts'
import { apply } from '../../src/commands/apply.ts'
import type { CommandBody } from '../../src/commands/command.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import type { Range } from '../../src/store/store.ts'
import { FanOut } from '../../src/timelines/fan-out.ts'
import { TestFeeds } from '../support/feeds.ts'

/** Counts concurrent reads as one, since PostgreSQL's store combines them. */
class DistantStore extends MemoryStore {
  trips = 0
  #trip: Promise<unknown> | undefined

  override async get(keys: readonly string[]) {
    await this.#travel()
    return super.get(keys)
  }

  override async range(range: Range) {
    await this.#travel()
    return super.range(range)
  }

  #travel() {
    if (this.#trip === undefined) this.trips += 1
    return (this.#trip ??= setImmediate().then(() => (this.#trip = undefined)))
  }
}

const user = (i: number) => `user:${i}` as FeedId
const timeline = (i: number) => `timeline:${i}` as FeedId
const id = (i: number) => activityId(i, `post:${i}`)
const activity = (i: number) => ({ id: id(i), foreign_id: `post:${i}` }) as Activity

test('a batch of commands and its jobs take few round trips', async () => {
  const [store, stamps] = [new DistantStore(), new Stamps()]
  const fanOut = new FanOut(store, DEFAULT_LIMITS)
  const kinds: ((i: number) => CommandBody)[] = [
    (i) => ({ op: 'add', feed: user(i), activity: activity(i), to: [user(i + 1)] }),
    (i) => ({ op: 'follow', source: timeline(i), target: user(i), copy: 100 }),
    (i) => ({ op: 'send', feed: user(i), id: id(i), to: [user(i + 2)], notTo: [] }),
    (i) => ({ op: 'remove', feed: user(i + 1), foreignId: `post:${i}` }),
    (i) => ({ op: 'erase', id: id(i) }),
    (i) => ({ op: 'unfollow', source: timeline(i), target: user(i), keep: false }),
  ]
  for (const kind of kinds) {
    store.trips = 0
    const commands = Array.from({ length: 200 }, (_, i) => ({
      v: 1 as const,
      at: stamps.next(),
      ...kind(i),
    }))
    let jobs = await apply(store, commands)
    assert.ok(store.trips <= 3, `${kind(0).op}: ${store.trips}`)
    while (jobs.length > 0) {
      const { done, next } = await fanOut.runSome(jobs, 4_000)
      jobs = [...jobs.slice(done), ...next]
    }
    assert.ok(store.trips <= 40, `${kind(0).op} with its jobs: ${store.trips}`)
  }
})

test('large jobs after small ones stay within the size of a write, and report no change early', async () => {
  const feeds = new TestFeeds()
  for (let i = 0; i < 9; i++) await feeds.follow(timeline(i), user(1), 0)
  const jobs = await apply(
    feeds.store,
    Array.from({ length: 20 }, (_, i) => ({
      v: 1,
      at: feeds.stamps.next(),
      op: 'add',
      feed: user(Math.min(i, 1)),
      activity: activity(i),
      to: [],
    })),
  )
  const fanOut = new FanOut(feeds.store, DEFAULT_LIMITS)
  fanOut.watch((feed) => feed === timeline(0))
  const { done, changes, updates } = await fanOut.runSome(jobs, 10)
  assert.deepEqual([done, changes, updates[0]!.new], [3, 18, [id(1), id(2)]])
})
