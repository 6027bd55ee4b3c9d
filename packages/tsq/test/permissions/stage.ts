// An nsqd with a user for each permission, and topics whose private texts a response could reveal.

import assert from 'node:assert/strict'
import { scryptSync } from 'node:crypto'
import { Agent, type IncomingMessage, request } from 'node:http'
import { text as readText } from 'node:stream/consumers'
import type { TestContext } from 'node:test'

import { HttpServer } from '@tsq/daemon'
import type { Nsqd } from '@tsq/nsqd'
import { gossipKeyFile, until } from '@tsq/testing'

import { startNsqd } from '../support/tsq.ts'

export const PASSWORD = 'private-password'
const SALT = Buffer.alloc(16, 7)
const KEY = scryptSync(PASSWORD, SALT, 32, { N: 1024, r: 1 }).toString('base64url')
/** With the lowest cost that is accepted. */
export const HASH = `scrypt$1024$1$1$${SALT.toString('base64url')}$${KEY}`

const PRIVATE = {
  body: 'private-body',
  key: 'private-key',
  header: 'private-header',
  error: 'private-error',
  schedule: 'private-schedule',
  password: PASSWORD,
  hash: KEY,
}
export type Private = keyof typeof PRIVATE
export const CONTENT: readonly Private[] = ['body', 'key', 'header']

/** The private texts in a response, plain or in base64. */
export function revealedBy(text: string): Private[] {
  return (Object.keys(PRIVATE) as Private[]).filter((name) =>
    [PRIVATE[name], btoa(PRIVATE[name])].some((form) => text.includes(form)),
  )
}

const ALL = ['manage', 'subscribe']
const onTopic = (word: string) => ({ topic: 't\\d+', permissions: [word] })
const onChannels = (word: string, ...channels: string[]) => ({ ...onTopic(word), channels })

/** Each user's authorizations. A staged topic has the channels `mine` and `other`, and lacks `new`. */
const AUTHORIZATIONS = {
  nothing: [],
  operate: [],
  other_topic: [{ topic: 'elsewhere', channels: ['.*'], permissions: ALL }],
  other_channel: [onChannels('subscribe', 'other')],
  publish_only: [onTopic('publish_only')],
  declare: [onTopic('declare')],
  manage: [onTopic('manage')],
  publish: [onTopic('publish')],
  subscribe_only: [onChannels('subscribe_only', 'mine', 'new')],
  subscribe: [onChannels('subscribe', 'mine', 'new')],
  all_channels: [onChannels('subscribe_only', '.*')],
  /** What the guide gives a `Queue`. */
  queue: [onTopic('declare'), onChannels('subscribe_only', 'mine', 'new')],
}
export type User = keyof typeof AUTHORIZATIONS
export const USERS = Object.keys(AUTHORIZATIONS) as User[]
/** May do everything. It stages the topics. */
export const OWNER = 'owner'

/** Records the routes of every HTTP server that starts from now on, as `METHOD path`. */
export function recordRoutes(t: TestContext): () => string[] {
  const { mock } = t.mock.method(HttpServer, 'start')
  return () => {
    const routes = mock.calls.flatMap(({ arguments: [options] }) => options.routes)
    return [...new Set(routes.map(({ method, path }) => `${method} ${path}`))].toSorted()
  }
}

/** What `$topic`, `$id`, `$done` and `$token` stand for in a request. */
export type Scene = Readonly<Record<'topic' | 'id' | 'done' | 'token', string>>

export function filled(text: string, scene: Scene): string {
  return text.replace(/\$(topic|id|done|token)/g, (_, name: keyof Scene) => scene[name])
}

export class Stage {
  readonly nsqd: Nsqd
  /** Cheaper than `fetch`, for some thousand requests. */
  readonly #agent = new Agent({ keepAlive: true })
  #count = 0

  private constructor(nsqd: Nsqd) {
    this.nsqd = nsqd
  }

  static async start(t: TestContext): Promise<Stage> {
    const everything = [{ topic: '.*', channels: ['.*'], permissions: ALL }]
    const users = Object.entries({ ...AUTHORIZATIONS, [OWNER]: everything }).map(
      ([name, authorizations]) => ({
        name,
        password_hash: HASH,
        operate: name === 'operate' || name === OWNER,
        authorizations,
      }),
    )
    const configured = { name: 'filed', topic: 'filed', every: '1d', body: PRIVATE.schedule }
    const options = {
      users,
      httpAuth: true,
      debugEndpoints: true,
      gossipAddress: '127.0.0.1:0',
      gossipKeyFile: gossipKeyFile(),
      schedules: [{ ...configured, node: '*' }],
    }
    const stage = new Stage(await startNsqd(t, 1, options))
    t.after(() => stage.#agent.destroy())
    return stage
  }

  /** @param line such as `GET /stats`. */
  async request(
    secret: string | undefined,
    line: string,
    body?: string,
    headers: Record<string, string> = {},
  ): Promise<{ status: number; text: string }> {
    const [method = '', target = ''] = line.split(' ')
    const options = {
      method,
      agent: this.#agent,
      headers: { ...headers, ...(secret !== undefined && { authorization: `Bearer ${secret}` }) },
    }
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(`http://${this.nsqd.httpAddress}${target}`, options, resolve)
        .on('error', reject)
        .end(body)
    })
    return { status: response.statusCode!, text: await readText(response) }
  }

  async #asOwner(line: string, body?: string, headers?: Record<string, string>): Promise<string> {
    const { status, text } = await this.request(`${OWNER}:${PASSWORD}`, line, body, headers)
    assert.equal(status, 200, `${line}: ${text}`)
    return text
  }

  /**
   * A new topic with a schedule of the same name. In its channel `mine`, the publish id `dead` is a
   * dead letter, `held` is in flight with `$token`, `waiting` is waiting, and `later` (`$id`) is deferred.
   * `done` (`$done`) has a record.
   */
  async scene(): Promise<Scene> {
    const topic = `t${++this.#count}`
    const mine = `topic=${topic}&channel=mine`
    const declaration = {
      settings: { dedupe_by: 'id', track_ids: 'yes', fair_by: 'key', keep_finished: '1d' },
      schedules: { [topic]: { every: '1d', body: PRIVATE.schedule } },
    }
    await this.#asOwner(`PUT /channel/declare?${mine}`, JSON.stringify(declaration))
    await this.#asOwner(`POST /channel/create?topic=${topic}&channel=other`)
    const ids: string[] = []
    for (const publishId of ['done', 'dead', 'held', 'waiting', 'later&defer=1h']) {
      const line = `POST /pub?topic=${topic}&key=${PRIVATE.key}&answer=id&id=${publishId}`
      ids.push(await this.#asOwner(line, PRIVATE.body, { 'x-nsqext-note': PRIVATE.header }))
    }
    const received = await this.#asOwner(`POST /receive?${mine}&max=3&lease=10m`)
    const [done, dead, held] = (JSON.parse(received) as { messages: { token: string }[] }).messages
    await this.#asOwner(`POST /finish?token=${done!.token}`)
    await this.#asOwner(`POST /reject?token=${dead!.token}&error=${PRIVATE.error}`)
    await until('the dead letter is stored', async () =>
      (await this.#asOwner(`GET /dead/list?${mine}`)).includes(PRIVATE.error),
    )
    return { topic, id: ids.at(-1)!, done: ids[0]!, token: held!.token }
  }

  /** What a refused request must leave as it is. */
  async state({ topic }: Scene): Promise<unknown> {
    const stats = await this.#asOwner(`GET /stats?format=json&topic=${topic}`)
    const counts = 'topics channels channel_name paused message_count depth in_flight_count'
    return [
      JSON.stringify(JSON.parse(stats), [...counts.split(' '), 'deferred_count']),
      await this.#asOwner(`GET /topic/settings?topic=${topic}`),
      await this.#asOwner(`GET /dead/list?topic=${topic}&channel=mine`),
      await this.#asOwner(`GET /schedule?name=${topic}&topic=${topic}`),
    ]
  }
}
