// The simulated users follow each other, get a history of several days, and then keep posting, reading and reacting.

import { setTimeout as pause } from 'node:timers/promises'

import type { Logger } from '@tsq/daemon'

import type { FeedsClient } from './feeds-client.ts'
import { makePost, NEAR, pastReactions, type Person, WATCHED } from './people.ts'

const DAY_MS = 86_400_000
const HISTORY_DAYS = 6
const POSTS_EACH = 6
const FOLLOWS_PER_CALL = 250
const HISTORY_BATCH_SIZE = 50
const CONCURRENCY = 16
/** Setup pauses while more jobs than this are queued, so that it does not delay live posts. */
const MAX_BACKLOG = 50
const POLL_MS = 100
/** This feed gets an activity when setup is complete. */
const SETUP_MARKER_FEED = 'demo/history'
/** Reactions go to the newest posts of authors that appear on the page. */
const LIKED_PER_SECOND = 6
const COMMENTS_PER_LIKE = 0.3
/** The share of posts by authors that appear on the page. It is low, so that the history stays in their followers' timelines. */
const NEAR_POSTS = 0.03
const READ_PER_SECOND = 5
const TICK_MS = 1_000
const RETRY_MS = 2_000
export const BURST_POSTS = 300

export interface SimulationOptions {
  readonly feeds: FeedsClient
  readonly people: readonly Person[]
  readonly postsPerSecond: number
  /** The number of jobs queued in nsqd. */
  readonly waiting: () => Promise<number>
  readonly logger: Logger
}

export class Simulation {
  readonly #options: SimulationOptions
  readonly #startedMs = Date.now()
  #timer: NodeJS.Timeout | undefined
  #isBusy = false
  #isStopped = false
  #burst: Promise<void> | undefined
  #done = 0

  constructor(options: SimulationOptions) {
    this.#options = options
  }

  /** The fraction of users that are set up. */
  get progress(): number {
    return this.#done / this.#options.people.length
  }

  /** Retries the setup until it succeeds, since the feeds service may be down. The setup is idempotent. */
  async start(): Promise<void> {
    while (!this.#isStopped) {
      try {
        await this.#setUp()
        this.#startTicking()
        return
      } catch (error) {
        this.#options.logger.warn(`DEMO: ${(error as Error).message}`)
        await pause(RETRY_MS, undefined, { ref: false })
      }
    }
  }

  /** Sets up the users that appear on the page first, so that it is usable early. */
  async #setUp(): Promise<void> {
    const { feeds, people, logger } = this.#options
    const all = [...people.keys()]
    this.#done = 0
    if ((await feeds.read(SETUP_MARKER_FEED, 1)).length === 0) {
      const watched = all.slice(0, WATCHED)
      const near = [...new Set([...people[0]!.follows, ...watched])]
      await this.#follow(watched)
      await this.#postHistory(near)
      this.#startTicking()
      for (const user of near) await this.#reactToPast(user)
      await this.#follow(all.slice(WATCHED))
      await this.#postHistory(all.filter((user) => !near.includes(user)))
      if (this.#isStopped) return
      await feeds.post(`feed/${SETUP_MARKER_FEED}/`, {
        actor: 'demo',
        verb: 'begin',
        object: 'history',
      })
    }
    this.#done = all.length
    logger.info(`DEMO: all ${all.length} users are set up`)
  }

  /** Sends a burst of posts. Concurrent calls share one burst. */
  burst(): Promise<void> {
    const posts = Array.from({ length: BURST_POSTS }, () => () => this.#postNow())
    this.#burst ??= this.#runConcurrently(posts).finally(() => {
      this.#burst = undefined
    })
    return this.#burst
  }

  stop(): void {
    this.#isStopped = true
    clearInterval(this.#timer)
  }

  async #follow(users: readonly number[]): Promise<void> {
    const { feeds, people } = this.#options
    const all = users.flatMap((user) => people[user]!.follows.map((other) => ({ user, other })))
    for (let from = 0; from < all.length && !this.#isStopped; from += FOLLOWS_PER_CALL) {
      const some = all.slice(from, from + FOLLOWS_PER_CALL)
      const follows = some.map(({ user, other }) => ({
        source: `timeline:${people[user]!.name}`,
        target: `user:${people[other]!.name}`,
      }))
      await feeds.post(`follow_many/?activity_copy_limit=${POSTS_EACH}`, follows)
      await this.#waitForBacklog()
    }
  }

  async #postHistory(users: readonly number[]): Promise<void> {
    for (let from = 0; from < users.length && !this.#isStopped; from += HISTORY_BATCH_SIZE) {
      const some = users.slice(from, from + HISTORY_BATCH_SIZE)
      await this.#runConcurrently(some.map((user) => () => this.#postPast(user)))
      await this.#waitForBacklog()
    }
  }

  async #postPast(user: number): Promise<void> {
    const activities = Array.from({ length: POSTS_EACH }, (_, number) => {
      // Each user posts at different times of day, and more often in recent days.
      const share = (POSTS_EACH - 1 - number + ((user * 0.618) % 1)) / POSTS_EACH
      const timeMs = this.#startedMs - HISTORY_DAYS * DAY_MS * share ** 1.5
      return makePost(this.#options.people[user]!, number, timeMs)
    })
    await this.#post(user, activities)
    this.#done++
  }

  /** The ids are fixed, so a repeat adds nothing. */
  async #reactToPast(user: number): Promise<void> {
    const { feeds, people } = this.#options
    const posts = this.#isStopped ? [] : await feeds.read(`user/${people[user]!.name}`, POSTS_EACH)
    const reactions = posts.flatMap(({ id, time }) =>
      Object.entries(pastReactions(people[user]!, Date.parse(`${time}Z`))).flatMap(
        ([kind, count]) =>
          Array.from({ length: count }, (_, number) => {
            const { name } = people[(user + number + 1) % people.length]!
            return () =>
              feeds.react({ id: `${id}-${kind}-${number}`, kind, activity_id: id, user_id: name })
          }),
      ),
    )
    await this.#runConcurrently(reactions)
  }

  async #waitForBacklog(): Promise<void> {
    while (!this.#isStopped && (await this.#options.waiting()) > MAX_BACKLOG) {
      await pause(POLL_MS, undefined, { ref: false })
    }
  }

  #startTicking(): void {
    this.#timer ??= setInterval(() => {
      // Skip ticks while the previous one is running.
      if (this.#isBusy) return
      this.#isBusy = true
      this.#tick()
        .catch((error: unknown) => {
          if (!this.#isStopped) this.#options.logger.warn(`DEMO: ${(error as Error).message}`)
        })
        .finally(() => {
          this.#isBusy = false
        })
    }, TICK_MS)
  }

  async #tick(): Promise<void> {
    const posts = Array.from({ length: this.#options.postsPerSecond }, () => () => this.#postNow())
    const reads = Array.from({ length: READ_PER_SECOND }, () => () => this.#read())
    await this.#runConcurrently([...posts, ...reads, () => this.#like()])
  }

  /** A read makes the timeline active, which gives it high-priority fan-out. */
  async #read(): Promise<void> {
    const { name } = this.#options.people[this.#randomUser(false)]!
    await this.#options.feeds.read(`timeline/${name}`, 10)
  }

  #postNow(): Promise<void> {
    const now = Date.now()
    const user = this.#randomUser(Math.random() < NEAR_POSTS)
    return this.#post(user, [makePost(this.#options.people[user]!, now, now)])
  }

  async #post(user: number, activities: readonly object[]): Promise<void> {
    const { feeds, people } = this.#options
    await feeds.post(`feed/user/${people[user]!.name}/`, { activities })
  }

  async #like(): Promise<void> {
    const { feeds, people } = this.#options
    const users = Array.from({ length: LIKED_PER_SECOND }, () => this.#randomUser(true))
    // One is a user whose page can be open, so that its notifications keep arriving.
    users.push(Math.floor(Math.random() ** 2 * Math.min(WATCHED, people.length)))
    const likes = users.map((user) => async () => {
      const { name } = people[user]!
      const posts = await feeds.read(`user/${name}`, 3)
      const post = posts[Math.floor(Math.random() ** 2 * posts.length)]
      if (post === undefined) return
      await feeds.react({
        kind: Math.random() < COMMENTS_PER_LIKE ? 'comment' : 'like',
        activity_id: post.id,
        user_id: people[this.#randomUser(false)]!.name,
        target_feeds: [`notification:${name}`],
      })
    })
    await this.#runConcurrently(likes)
  }

  /** Picks a random user. Famous users are more likely. */
  #randomUser(isNear: boolean): number {
    const { people } = this.#options
    const first = isNear || people.length <= NEAR ? 0 : NEAR
    const stop = isNear ? Math.min(NEAR, people.length) : people.length
    for (;;) {
      const user = first + Math.floor(Math.random() * (stop - first))
      if (Math.random() < 0.3 + people[user]!.fame) return user
    }
  }

  async #runConcurrently(tasks: readonly (() => Promise<void>)[]): Promise<void> {
    const left = tasks.values()
    const work = async (): Promise<void> => {
      for (const task of left) {
        if (this.#isStopped) return
        await task()
      }
    }
    await Promise.all(Array.from({ length: CONCURRENCY }, work))
  }
}
