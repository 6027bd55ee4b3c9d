// What the made-up people do: they follow each other, have posted for some days, and go on.

import { setTimeout as pause } from 'node:timers/promises'

import type { Logger } from '@tsq/daemon'

import type { FeedsClient } from './feeds-client.ts'
import { makePost, NEAR, pastReactions, type Person, WATCHED } from './people.ts'

const DAY_MS = 86_400_000
const HISTORY_DAYS = 6
const POSTS_EACH = 6
const FOLLOWS_PER_CALL = 250
const HISTORIES_AT_ONCE = 50
const AT_ONCE = 16
/** Moving in goes on when no more than this waits, so that nobody who posts meanwhile has to. */
const FEW_WAITING = 50
const LOOK_AGAIN_MS = 100
/** A feed that says whether all have moved in. */
const MARK = 'demo/history'
/** Authors whose newest posts get likes each second: those that one sees. */
const LIKED_PER_SECOND = 6
const COMMENTS_PER_LIKE = 0.3
/** Those that one sees post seldom, so that their feeds keep some days for long. */
const NEAR_POSTS = 0.03
const READ_PER_SECOND = 5
const TICK_MS = 1_000
const TRY_AGAIN_MS = 2_000
export const RUSH_POSTS = 300

export interface LifeOptions {
  readonly feeds: FeedsClient
  readonly people: readonly Person[]
  readonly postsPerSecond: number
  /** Jobs that wait in nsqd. */
  readonly waiting: () => Promise<number>
  readonly logger: Logger
}

export class Life {
  readonly #options: LifeOptions
  readonly #startedMs = Date.now()
  #timer: NodeJS.Timeout | undefined
  #isBusy = false
  #isOver = false
  #rush: Promise<void> | undefined
  #done = 0

  constructor(options: LifeOptions) {
    this.#options = options
  }

  /** From 0 to 1: how many have moved in. */
  get progress(): number {
    return this.#done / this.#options.people.length
  }

  /** Tries until all have moved in: the feeds may be away. What is done twice changes nothing. */
  async begin(): Promise<void> {
    while (!this.#isOver) {
      try {
        await this.#moveIn()
        this.#live()
        return
      } catch (error) {
        this.#options.logger.warn(`DEMO: ${(error as Error).message}`)
        await pause(TRY_AGAIN_MS, undefined, { ref: false })
      }
    }
  }

  /** Those who are seen first come first, and don't wait for the others. */
  async #moveIn(): Promise<void> {
    const { feeds, people, logger } = this.#options
    const all = [...people.keys()]
    this.#done = 0
    if ((await feeds.read(MARK, 1)).length === 0) {
      const watched = all.slice(0, WATCHED)
      const near = [...new Set([...people[0]!.follows, ...watched])]
      await this.#follow(watched)
      await this.#postHistory(near)
      this.#live()
      for (const place of near) await this.#reactToPast(place)
      await this.#follow(all.slice(WATCHED))
      await this.#postHistory(all.filter((place) => !near.includes(place)))
      if (this.#isOver) return
      await feeds.post(`feed/${MARK}/`, { actor: 'demo', verb: 'begin', object: 'history' })
    }
    this.#done = all.length
    logger.info(`DEMO: all ${all.length} users are set up`)
  }

  /** Many posts at once. One rush at a time. */
  rush(): Promise<void> {
    const posts = Array.from({ length: RUSH_POSTS }, () => () => this.#postNow())
    this.#rush ??= this.#together(posts).finally(() => {
      this.#rush = undefined
    })
    return this.#rush
  }

  end(): void {
    this.#isOver = true
    clearInterval(this.#timer)
  }

  async #follow(places: readonly number[]): Promise<void> {
    const { feeds, people } = this.#options
    const all = places.flatMap((place) => people[place]!.follows.map((other) => ({ place, other })))
    for (let from = 0; from < all.length && !this.#isOver; from += FOLLOWS_PER_CALL) {
      const some = all.slice(from, from + FOLLOWS_PER_CALL)
      const follows = some.map(({ place, other }) => ({
        source: `timeline:${people[place]!.name}`,
        target: `user:${people[other]!.name}`,
      }))
      await feeds.post(`follow_many/?activity_copy_limit=${POSTS_EACH}`, follows)
      await this.#calm()
    }
  }

  async #postHistory(places: readonly number[]): Promise<void> {
    for (let from = 0; from < places.length && !this.#isOver; from += HISTORIES_AT_ONCE) {
      const some = places.slice(from, from + HISTORIES_AT_ONCE)
      await this.#together(some.map((place) => () => this.#postPast(place)))
      await this.#calm()
    }
  }

  async #postPast(place: number): Promise<void> {
    const activities = Array.from({ length: POSTS_EACH }, (_, number) => {
      // Each posts at other times of the day, and more of it lately.
      const share = (POSTS_EACH - 1 - number + ((place * 0.618) % 1)) / POSTS_EACH
      const timeMs = this.#startedMs - HISTORY_DAYS * DAY_MS * share ** 1.5
      return makePost(this.#options.people[place]!, number, timeMs)
    })
    await this.#post(place, activities)
    this.#done++
  }

  /** The ids are fixed, so a repeat adds nothing. */
  async #reactToPast(place: number): Promise<void> {
    const { feeds, people } = this.#options
    const posts = this.#isOver ? [] : await feeds.read(`user/${people[place]!.name}`, POSTS_EACH)
    const reactions = posts.flatMap(({ id, time }) =>
      Object.entries(pastReactions(people[place]!, Date.parse(`${time}Z`))).flatMap(
        ([kind, count]) =>
          Array.from({ length: count }, (_, number) => {
            const { name } = people[(place + number + 1) % people.length]!
            return () =>
              feeds.react({ id: `${id}-${kind}-${number}`, kind, activity_id: id, user_id: name })
          }),
      ),
    )
    await this.#together(reactions)
  }

  async #calm(): Promise<void> {
    while (!this.#isOver && (await this.#options.waiting()) > FEW_WAITING) {
      await pause(LOOK_AGAIN_MS, undefined, { ref: false })
    }
  }

  #live(): void {
    this.#timer ??= setInterval(() => {
      // A second that takes longer is not made up for.
      if (this.#isBusy) return
      this.#isBusy = true
      this.#tick()
        .catch((error: unknown) => {
          if (!this.#isOver) this.#options.logger.warn(`DEMO: ${(error as Error).message}`)
        })
        .finally(() => {
          this.#isBusy = false
        })
    }, TICK_MS)
  }

  async #tick(): Promise<void> {
    const posts = Array.from({ length: this.#options.postsPerSecond }, () => () => this.#postNow())
    const reads = Array.from({ length: READ_PER_SECOND }, () => () => this.#read())
    await this.#together([...posts, ...reads, () => this.#like()])
  }

  /** Who reads counts as active for some days, and gets what is new first. */
  async #read(): Promise<void> {
    const { name } = this.#options.people[this.#anybody(false)]!
    await this.#options.feeds.read(`timeline/${name}`, 10)
  }

  #postNow(): Promise<void> {
    const now = Date.now()
    const place = this.#anybody(Math.random() < NEAR_POSTS)
    return this.#post(place, [makePost(this.#options.people[place]!, now, now)])
  }

  async #post(place: number, activities: readonly object[]): Promise<void> {
    const { feeds, people } = this.#options
    await feeds.post(`feed/user/${people[place]!.name}/`, { activities })
  }

  async #like(): Promise<void> {
    const { feeds, people } = this.#options
    const places = Array.from({ length: LIKED_PER_SECOND }, () => this.#anybody(true))
    // One is a user whose page can be open, so that its notifications keep arriving.
    places.push(Math.floor(Math.random() ** 2 * Math.min(WATCHED, people.length)))
    const likes = places.map((place) => async () => {
      const { name } = people[place]!
      const posts = await feeds.read(`user/${name}`, 3)
      const post = posts[Math.floor(Math.random() ** 2 * posts.length)]
      if (post === undefined) return
      await feeds.react({
        kind: Math.random() < COMMENTS_PER_LIKE ? 'comment' : 'like',
        activity_id: post.id,
        user_id: people[this.#anybody(false)]!.name,
        target_feeds: [`notification:${name}`],
      })
    })
    await this.#together(likes)
  }

  /** The famous do more. */
  #anybody(isNear: boolean): number {
    const { people } = this.#options
    const first = isNear || people.length <= NEAR ? 0 : NEAR
    const end = isNear ? Math.min(NEAR, people.length) : people.length
    for (;;) {
      const place = first + Math.floor(Math.random() * (end - first))
      if (Math.random() < 0.3 + people[place]!.fame) return place
    }
  }

  async #together(tasks: readonly (() => Promise<void>)[]): Promise<void> {
    const left = tasks.values()
    const work = async (): Promise<void> => {
      for (const task of left) {
        if (this.#isOver) return
        await task()
      }
    }
    await Promise.all(Array.from({ length: AT_ONCE }, work))
  }
}
