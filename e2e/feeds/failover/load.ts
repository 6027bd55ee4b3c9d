import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { type Random, until } from '@tsq/testing'

import type { Endpoint, Reply } from './member.ts'

const AUTHORS = 8
const PAUSE_MS = 20

/** Authors who post and like their posts through any process, and repeat a request until it is acknowledged. */
export class Load {
  /** By author: the ids of the acknowledged posts, each of which has one acknowledged like. */
  readonly #posts: string[][] = Array.from({ length: AUTHORS }, () => [])
  readonly #members: readonly Endpoint[]
  readonly #random: Random
  readonly #staleReads: string[] = []
  #running: Promise<unknown> | undefined
  #isStopping = false

  constructor(members: readonly Endpoint[], random: Random) {
    this.#members = members
    this.#random = random
  }

  get count(): number {
    return this.#posts.flat().length
  }

  async start(): Promise<void> {
    const follows = this.#posts.map((_, author) => ({
      source: 'timeline:all',
      target: `user:${author}`,
    }))
    await this.write('follow_many/', follows)
    this.#running = Promise.all(this.#posts.map((posts, author) => this.#run(author, posts)))
    // `stop` reports a failure. An unhandled rejection would leave PostgreSQL running.
    this.#running.catch(() => {})
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await this.#running
  }

  /** A 409 means that an earlier attempt created the reaction. */
  async write(resource: string, body: object): Promise<Reply> {
    let reply!: Reply
    const isAcknowledged = async (): Promise<boolean> => {
      reply = await this.#anyMember().request(resource, body)
      return reply.status === 201 || reply.status === 409
    }
    await until(`${resource} is acknowledged`, isAcknowledged, { timeoutMs: 90_000, everyMs: 100 })
    return reply
  }

  /** Every process must show every post and like exactly once. */
  async verify(): Promise<void> {
    assert.deepEqual(this.#staleReads, [])
    const all = this.#posts.flat().toSorted()
    for (const member of this.#members) {
      const read = (resource: string): Promise<Item[]> => readAll(member, resource)
      await until(
        'fan-out is complete',
        async () => (await read('feed/timeline/all/?limit=1000')).length >= all.length,
        { timeoutMs: 60_000, everyMs: 500 },
      )
      const timeline = await read('feed/timeline/all/?limit=1000&withReactionCounts=true')
      assert.deepEqual(timeline.map(({ id }) => id).toSorted(), all)
      assert.deepEqual(
        timeline.filter((one) => one.reaction_counts?.like !== 1),
        [],
      )
      for (const [author, posts] of this.#posts.entries()) {
        const newestFirst = posts.toReversed()
        assert.deepEqual(
          (await read(`feed/user/${author}/?limit=1000`)).map(({ id }) => id),
          newestFirst,
        )
        assert.deepEqual(
          (await read(`reaction/user_id/${author}/?limit=25`)).map(({ id }) => id),
          newestFirst,
        )
        assert.equal((await read(`feed/notification/${author}/?limit=1000`)).length, posts.length)
      }
    }
  }

  async #run(author: number, posts: string[]): Promise<void> {
    while (!this.#isStopping) {
      const named = { foreign_id: `${author}:${posts.length}`, time: new Date().toISOString() }
      const { body } = await this.write(`feed/user/${author}/`, {
        actor: author,
        verb: 'post',
        object: 'o',
        ...named,
      })
      const id = String(body['id'])
      await this.write('reaction/', {
        id,
        kind: 'like',
        activity_id: id,
        user_id: author,
        target_feeds: [`notification:${author}`],
      })
      posts.push(id)
      const page = await this.#anyMember().request(
        `feed/user/${author}/?limit=1&withReactionCounts=true`,
      )
      const [newest] = (page.body['results'] ?? []) as Item[]
      if (page.status === 200 && (newest?.id !== id || newest.reaction_counts?.like !== 1))
        this.#staleReads.push(id)
      await sleep(PAUSE_MS)
    }
  }

  #anyMember(): Endpoint {
    const inService = this.#members.filter(({ isInService }) => isInService)
    const members = inService.length > 0 ? inService : this.#members
    return members[this.#random.between(0, members.length - 1)]!
  }
}

interface Item {
  readonly id: string
  readonly reaction_counts?: { readonly like?: number }
}

async function readAll(member: Endpoint, first: string): Promise<Item[]> {
  const items: Item[] = []
  for (let next = first; next !== '';) {
    const { status, body } = await member.request(next)
    assert.equal(status, 200, next)
    items.push(...(body['results'] as Item[]))
    next = String(body['next'])
  }
  return items
}
