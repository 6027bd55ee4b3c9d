// Sends requests to the routes while the writer works, stalls or fails, and while the process is replaced. A request that
// was acknowledged or queued must take effect in its turn, and one that was refused must have none.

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

interface State {
  post?: { readonly text: string; readonly to: readonly string[] } | undefined
  user?: string | undefined
}

interface Step {
  readonly write: keyof typeof WRITES
  readonly text: string
  readonly to: readonly string[]
  /** A writer that is `recovering` applies new commands, while those that it has requeued are not due yet. */
  readonly writer: 'working' | 'stalled' | 'failing' | 'recovering'
  readonly isOtherProcess: boolean
}

interface Write {
  readonly route: string
  readonly body?: (step: Step) => object
  readonly effect: (state: State, step: Step) => State
}

const WRITES = {
  add: {
    route: 'POST feed/:slug/:user/',
    body: ({ text, to }: Step): object => ({ ...POST, text, to }),
    effect: (_: State, { text, to }: Step): State => ({ post: { text, to } }),
  },
  remove: { route: 'DELETE feed/:slug/:user/:id/', effect: (): State => ({ post: undefined }) },
  change: {
    route: 'POST activity/',
    body: ({ text }: Step): object => ({ id: ID, set: { text } }),
    effect: ({ post }: State, { text }: Step): State => ({ post: post && { ...post, text } }),
  },
  retarget: {
    route: 'POST feed_targets/:slug/:user/activity_to_targets/',
    body: ({ to }: Step): object => ({ id: ID, new_targets: to }),
    effect: ({ post }: State, { to }: Step): State => ({ post: post && { ...post, to } }),
  },
  createUser: {
    route: 'POST user/',
    body: ({ text }: Step): object => ({ id: ID, data: { text } }),
    effect: ({ user }: State, { text }: Step): State => ({ user: user ?? text }),
  },
  deleteUser: { route: 'DELETE user/:id/', effect: (): State => ({ user: undefined }) },
}

const requestStep: fc.Arbitrary<Step> = fc.record({
  write: fc.constantFrom('add', 'add', ...(Object.keys(WRITES) as Step['write'][])),
  text: fc.constantFrom('first', 'second'),
  to: fc.subarray(TARGETS),
  writer: fc.constantFrom('working', 'working', 'stalled', 'failing', 'recovering'),
  isOtherProcess: fc.boolean(),
})

class Service {
  readonly feeds = new TestFeeds()
  readonly #waiting: Command[] = []
  readonly #requeued: Command[] = []
  readonly #gate = new ProbeGate(
    (stamps) => this.#queue!.applied(stamps),
    () => 0,
  )
  readonly #context = contextOf(this.feeds)
  readonly #routes = [feedRoutes, activityRoutes, userRoutes].flatMap((routes) =>
    routes(this.#context),
  )
  #queue: Queue | undefined

  /** Returns whether the request was refused without being queued. */
  async send(step: Step): Promise<boolean> {
    if (step.isOtherProcess || this.#queue === undefined) await this.#replaceQueue()
    const { route, body }: Write = WRITES[step.write]
    const found = this.#routes.find(
      ({ method, path }) => `${method} ${path.slice(BASE.length)}` === route,
    )!
    const request = {
      method: found.method,
      url: found.path,
      headers: {},
      params: { slug: 'user', user: 'ann', id: ID },
      body: Buffer.from(JSON.stringify(body?.(step) ?? {})),
    } as unknown as HttpRequest
    const pending = found.handle(request) as Promise<HttpReply>
    for (;;) {
      const reply = await Promise.race([pending, setImmediate()])
      if (reply !== undefined) {
        const text = String(reply.body)
        assert.match(`${reply.status} ${text}`, /^(?:20[01]|40[49]|503 .*queued)/)
        if (step.writer === 'working') assert.notEqual(reply.status, 503)
        return text.includes('was not queued')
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
function contextOf({ store, stamps }: TestFeeds): Context {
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

async function runRequests(steps: readonly Step[]): Promise<void> {
  await using service = new Service()
  const expected: State = { post: undefined, user: undefined }
  mock.timers.enable({ apis: ['setTimeout'] })
  try {
    for (const step of steps) {
      const isRefused = await service.send(step)
      if (!isRefused) Object.assign(expected, WRITES[step.write].effect(expected, step))
    }
  } finally {
    mock.timers.reset()
  }
  await service.work('working')
  const { feeds } = service
  const holders: string[] = []
  for (const feed of ['user:ann', ...TARGETS]) {
    if ((await feeds.read(feed)).length > 0) holders.push(feed)
  }
  const { post, user } = expected
  assert.deepEqual(holders, post === undefined ? [] : ['user:ann', ...post.to])
  const [content] = await readTexts(feeds.store, [ID])
  if (post !== undefined) assert.equal(JSON.parse(content!).text, post.text)
  assert.equal((await readRecord(feeds.store, 'user', ID))?.value?.data['text'], user)
}

export function checkRequests(parameters: { numRuns: number; seed?: number }): Promise<void> {
  return fc.assert(
    fc.asyncProperty(fc.array(requestStep, { minLength: 3, maxLength: 10 }), runRequests),
    parameters,
  )
}
