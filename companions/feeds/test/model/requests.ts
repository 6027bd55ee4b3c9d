// Sends requests to the routes while the writer works, stalls or fails, while the process is replaced, and while nsqd
// withholds commands. A request that was acknowledged or queued must take effect in its turn, and one that was refused must
// have none. Only a write of a user that got 503 may instead be superseded by a later one.

import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { type HttpReply, type HttpRequest, silentLogger } from '@tsq/daemon'
import * as fc from '@tsq/testing/fast-check'

import { activityId } from '../../src/activity/ids.ts'
import type { Command } from '../../src/commands/command.ts'
import { Groups } from '../../src/groups.ts'
import { activityRoutes } from '../../src/http/feeds/activity-routes.ts'
import { feedRoutes } from '../../src/http/feeds/feed-routes.ts'
import { privacyRoutes } from '../../src/http/records/privacy-routes.ts'
import { userRoutes } from '../../src/http/records/user-routes.ts'
import { BASE, type Context } from '../../src/http/route.ts'
import { DEFAULT_LIMITS } from '../../src/limits.ts'
import { isProbe, ProbeGate } from '../../src/queue/probes.ts'
import { Queue } from '../../src/queue/queue.ts'
import { readRecord } from '../../src/records/record.ts'
import { Stats } from '../../src/stats.ts'
import { PulledFeeds } from '../../src/timelines/pulled.ts'
import { readTexts } from '../../src/timelines/timeline.ts'
import { TestFeeds } from '../support/feeds.ts'

const TARGETS = ['tag:a', 'tag:b']
const POST = { actor: 'a', verb: 'v', object: 'o', foreign_id: 'p', time: '1970-01-01T00:00:01' }
const ID = activityId(1_000_000, POST.foreign_id)
const logger = silentLogger()

type Post = { readonly text: string; readonly to: readonly string[] } | undefined
type User = string | undefined

export interface Step {
  /** A key of `WRITES`. */
  readonly write: string
  readonly text: string
  readonly to: readonly string[]
  /**
   * A writer that is `recovering` applies new commands, while those that it has requeued are not due yet. Commands that are
   * `withheld` are overtaken by later ones and by probes: their nsqd is down, they were in flight to a killed writer, or NSQ
   * has put them on disk.
   */
  readonly writer: 'working' | 'stalled' | 'failing' | 'recovering' | 'withheld'
  readonly isOtherProcess: boolean
  /** Which of the withheld commands is delivered again before the request's own, if there are that many. */
  readonly released: number
}

interface Write {
  readonly route: string
  readonly query?: string
  readonly body?: (step: Step) => object
  readonly post?: (post: Post, step: Step) => Post
  readonly user?: (user: User, step: Step) => User
}

const TARGETS_ROUTE = 'POST feed_targets/:slug/:user/activity_to_targets/'
const userOf = ({ text }: Step): object => ({ id: ID, data: { text } })
const withText = (post: Post, { text }: Step): Post => post && { ...post, text }
const created = (user: User, { text }: Step): User => user ?? text
const gone = (): undefined => undefined

const POST_WRITES = {
  add: {
    route: 'POST feed/:slug/:user/',
    body: ({ text, to }: Step): object => ({ ...POST, text, to }),
    post: (_: Post, { text, to }: Step): Post => ({ text, to }),
  },
  remove: { route: 'DELETE feed/:slug/:user/:id/', post: gone },
  removeByForeignId: { route: 'DELETE feed/:slug/:user/:id/', query: 'foreign_id=1', post: gone },
  erase: {
    route: 'POST data_privacy/delete_activities/',
    body: (): object => ({ activities: [{ id: ID }] }),
    post: gone,
  },
  change: {
    route: 'POST activity/',
    body: ({ text }: Step): object => ({ id: ID, set: { text } }),
    post: withText,
  },
  update: {
    route: 'POST activities/',
    body: ({ text }: Step): object => ({ activities: [{ ...POST, text }] }),
    post: withText,
  },
  retarget: {
    route: TARGETS_ROUTE,
    body: ({ to }: Step): object => ({ id: ID, new_targets: to }),
    post: (post: Post, { to }: Step): Post => post && { ...post, to },
  },
  addTargets: {
    route: TARGETS_ROUTE,
    body: ({ to }: Step): object => ({ id: ID, added_targets: to }),
    post: (post: Post, { to }: Step): Post =>
      post && { ...post, to: [...new Set([...post.to, ...to])].toSorted() },
  },
  removeTargets: {
    route: TARGETS_ROUTE,
    body: ({ to }: Step): object => ({ id: ID, removed_targets: to }),
    post: (post: Post, { to }: Step): Post =>
      post && { ...post, to: post.to.filter((one) => !to.includes(one)) },
  },
}

const USER_WRITES = {
  createUser: { route: 'POST user/', body: userOf, user: created },
  getOrCreateUser: { route: 'POST user/', query: 'get_or_create=1', body: userOf, user: created },
  upsertUser: {
    route: 'POST users/',
    body: (step: Step): object => ({ users: [userOf(step)], override: true }),
    user: (_: User, { text }: Step): User => text,
  },
  deleteUser: { route: 'DELETE user/:id/', user: gone },
  deleteUsers: { route: 'DELETE users/', query: `ids=${ID}`, user: gone },
}

const WRITES: Readonly<Record<string, Write>> = { ...POST_WRITES, ...USER_WRITES }

function stepsOf(...writes: string[]): fc.Arbitrary<Step[]> {
  const step: fc.Arbitrary<Step> = fc.record({
    write: fc.constantFrom(...writes),
    text: fc.constantFrom('first', 'second'),
    to: fc.subarray(TARGETS),
    writer: fc.oneof(
      fc.constantFrom('working', 'withheld'),
      fc.constantFrom('working', 'stalled', 'failing', 'recovering'),
    ),
    isOtherProcess: fc.boolean(),
    released: fc.nat(5),
  })
  return fc.array(step, { minLength: 3, maxLength: 10 })
}

class Service {
  readonly feeds = new TestFeeds()
  readonly withheld: Command[] = []
  readonly #waiting: Command[] = []
  readonly #requeued: Command[] = []
  readonly #gate = new ProbeGate(
    (stamps) => this.#queue!.applied(stamps),
    () => 0,
  )
  readonly #context = contextOf(this.feeds)
  readonly #routes = [feedRoutes, activityRoutes, userRoutes, privacyRoutes].flatMap((routes) =>
    routes(this.#context),
  )
  #queue: Queue | undefined

  /** Returns the status and the body of the response. */
  async send(step: Step): Promise<string> {
    if (step.isOtherProcess || this.#queue === undefined) await this.#replaceQueue()
    const { route, query = '', body } = WRITES[step.write]!
    const found = this.#routes.find(
      ({ method, path }) => `${method} ${path.slice(BASE.length)}` === route,
    )!
    const request = {
      method: found.method,
      url: `${found.path}?${query}`,
      headers: {},
      params: { slug: 'user', user: 'ann', id: query.includes('foreign') ? POST.foreign_id : ID },
      body: Buffer.from(JSON.stringify(body?.(step) ?? {})),
    } as unknown as HttpRequest
    this.#waiting.push(...this.withheld.splice(step.released, 1))
    const pending = found.handle(request) as Promise<HttpReply>
    for (;;) {
      const reply = await Promise.race([pending, setImmediate()])
      if (reply !== undefined) {
        const text = `${reply.status} ${String(reply.body)}`
        assert.match(text, /^(?:20[01]|40[49]|503 .*queued)/)
        if (step.writer === 'working') assert.notEqual(reply.status, 503)
        return text
      }
      if (!(await this.work(step.writer))) mock.timers.tick(5_000)
    }
  }

  /** Returns whether anything was delivered. */
  async work(writer: Step['writer']): Promise<boolean> {
    if (writer === 'stalled') return false
    const due = writer === 'working' ? this.#requeued.splice(0).toReversed() : []
    const delivered = [...this.#waiting.splice(0), ...due]
    for (const command of delivered) {
      if (isProbe(command)) {
        this.#gate.probe(command.at)
      } else if (writer === 'withheld') {
        this.withheld.push(command)
      } else if (writer === 'failing') {
        await assert.rejects(this.#gate.track(command.at, () => Promise.reject(new Error('full'))))
        this.#requeued.push(command)
      } else {
        await this.#gate.track(command.at, () => this.feeds.do(command))
        this.#queue!.applied([command.at])
      }
    }
    return delivered.length > 0
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#queue?.close()
  }

  async #replaceQueue(): Promise<void> {
    await this.#queue?.close()
    this.#queue = new Queue({
      nsqd: ['/nonexistent/nsqd.sock'],
      login: {},
      topicPrefix: 'feeds',
      stamps: this.feeds.stamps,
      owner: async () => ({}),
      acceptsQueued: () => this.#requeued.length === 0,
      logger,
    })
    this.#queue.publish = async (_, commands) => {
      this.#waiting.push(...(commands as Command[]))
    }
    Object.assign(this.#context, { queue: this.#queue })
  }
}

/** Has what writes need, apart from the queue. */
export function contextOf({ store, stamps }: TestFeeds): Context {
  const context: Partial<Context> = {
    store,
    stamps,
    catchUp: () => undefined,
    pulled: new PulledFeeds(store, DEFAULT_LIMITS.timelineEntries),
    stats: new Stats(),
    limits: DEFAULT_LIMITS,
    groups: new Groups(),
    secrets: new Map(),
    logger,
  }
  return context as Context
}

/** Returns the status of each response. */
export async function runRequests(steps: readonly Step[]): Promise<number[]> {
  await using service = new Service()
  const statuses: number[] = []
  let post: Post
  let users: User[] = [undefined]
  let isInOrder = true
  mock.timers.enable({ apis: ['setTimeout'] })
  try {
    for (const step of steps) {
      const response = await service.send(step)
      const status = Number.parseInt(response)
      statuses.push(status)
      isInOrder &&= service.withheld.length === 0
      // A 404 or a 409 must be right, so that the write would have had no effect, unless a probe has overtaken a command.
      if (response.includes('was not queued') || (response.startsWith('4') && !isInOrder)) continue
      const write = WRITES[step.write]!
      if (write.post !== undefined) post = write.post(post, step)
      if (write.user === undefined) continue
      const written = users.map((user) => write.user!(user, step))
      users = status === 503 ? [...users, ...written] : written
      // Of several such requests that have overtaken a deletion, any may be the one that creates the user again.
      const mayOvertake = !isInOrder || statuses.includes(503)
      if (step.write === 'getOrCreateUser' && mayOvertake) users.push(step.text)
    }
  } finally {
    mock.timers.reset()
  }
  await service.work('working')
  const { feeds } = service
  await feeds.do(...service.withheld)
  const holders: string[] = []
  for (const feed of ['user:ann', ...TARGETS]) {
    if ((await feeds.read(feed)).length > 0) holders.push(feed)
  }
  assert.deepEqual(holders, post === undefined ? [] : ['user:ann', ...post.to])
  const [content] = await readTexts(feeds.store, [ID])
  const { text, to = [] } = JSON.parse(content ?? '{}')
  if (post !== undefined) assert.deepEqual({ text, to: to.toSorted() }, post)
  const user = (await readRecord(feeds.store, 'user', ID))?.value?.data['text'] as User
  assert.ok(users.includes(user), `the user is ${user}, not one of ${JSON.stringify(users)}`)
  return statuses
}

export function checkRequests(parameters: { numRuns: number; seed?: number }): Promise<void> {
  const posts = stepsOf('add', 'add', 'add', ...Object.keys(POST_WRITES))
  const scenario = fc.oneof(posts, posts, stepsOf(...Object.keys(USER_WRITES)))
  return fc.assert(
    fc.property(scenario, async (steps) => void (await runRequests(steps))),
    parameters,
  )
}
