// nsqadmin in front of an nsqd with --http-auth, which it also uses as its nsqlookupd.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'

import { Nsqadmin } from '@tsq/nsqadmin'
import { TempFolder, until } from '@tsq/testing'

import {
  CONTENT,
  filled,
  HASH,
  OWNER,
  PASSWORD,
  type Private,
  recordRoutes,
  revealedBy,
  type Scene,
  Stage,
} from './stage.ts'

const ROLES = ['anyone', 'viewer', 'operator', 'admin'] as const
type Role = (typeof ROLES)[number]

interface Row {
  /** The lowest role that is admitted. */
  readonly role: Role
  readonly query?: string
  readonly body?: object | string
  /** Of a permitted request; 200 by default. */
  readonly status?: number
  /** The private texts in the response to a permitted request; none by default. */
  readonly reveals?: readonly Private[]
}

const TOPIC = 'topic=$topic'
const MINE = `${TOPIC}&channel=mine`
const DEAD_LETTER: readonly Private[] = [...CONTENT, 'error']
const topic = '$topic'
const mine = { topic, channel: 'mine' }

const open: Row[] = [{ role: 'anyone' }]
const viewing = (query = '', more: Partial<Row> = {}): Row[] => [{ role: 'viewer', query, ...more }]
const reading = (query: string, reveals: readonly Private[]): Row[] => [
  { role: 'operator', query, reveals },
]
const operating = (body: object, query = ''): Row[] => [{ role: 'operator', body, query }]
const PAGES = '/ /topics /topics/:topic /topics/:topic/:channel /nodes /nodes/:node /schedules'

/** Every route needs an entry. */
const DECLARED: Readonly<Record<string, readonly Row[]>> = {
  ...Object.fromEntries(
    `${PAGES} /queues /topics/:topic/:channel/job /counter /lookup /audit /login`
      .split(' ')
      .map((path) => [`GET ${path}`, open]),
  ),
  'GET /static/*': [{ role: 'anyone', status: 404 }],
  'GET /fonts/*': [{ role: 'anyone', status: 404 }],
  'GET /ping': open,
  'GET /ready': open,
  'GET /live': open,
  'GET /metrics': open,
  'GET /api/session': open,
  'POST /api/login': [{ role: 'anyone', body: { user: 'viewer', password: PASSWORD } }],
  'POST /api/logout': open,

  'GET /api/topics': viewing(),
  'GET /api/topics/:topic': viewing(),
  'GET /api/topics/:topic/:channel': viewing(),
  'GET /api/nodes': viewing(),
  'GET /api/nodes/:node': viewing(),
  'GET /api/counter': viewing(),
  'GET /api/overview': viewing(),
  'GET /api/summary/topics': viewing(),
  'GET /api/summary/topics/:topic': viewing(),
  'GET /api/summary/nodes': viewing(),
  'GET /api/summary/queues': viewing(),
  'GET /api/summary/absent': viewing(),
  'GET /api/counts': viewing(MINE),
  'GET /api/history': viewing(),
  'GET /api/events': viewing(),
  'GET /api/features': viewing(TOPIC),
  'GET /api/settings': viewing(MINE),
  'GET /api/start': viewing(`${MINE}&at=1h`),
  'GET /api/schedules': viewing(),
  'GET /api/graphite': viewing('', { status: 400 }),
  'GET /render': viewing('', { status: 502 }),
  'GET /config/:opt': viewing(),

  'GET /api/audit': reading('', []),
  'GET /api/settings/filter': reading(`${MINE}&filter=name+in+a`, []),
  'GET /api/peek': reading(MINE, CONTENT),
  'GET /api/messages': reading(MINE, CONTENT),
  'GET /api/message': reading(`${TOPIC}&publish_id=dead&body=true`, DEAD_LETTER),
  'GET /api/job': reading(`${MINE}&id=dead`, DEAD_LETTER),
  'GET /api/dead': reading(MINE, DEAD_LETTER),
  'GET /api/dead/groups': reading(MINE, ['error']),
  'GET /api/children': reading(`${MINE}&id=$id`, []),
  'GET /api/queue-schedules': reading(TOPIC, ['schedule']),
  'GET /api/keys': reading(MINE, ['key']),
  'GET /api/schedules/:name': reading('', ['schedule']),
  'GET /api/tail': reading(TOPIC, []),

  'POST /api/topics': operating({ topic, channel: 'new' }),
  'POST /api/topics/:topic': operating({ action: 'pause' }),
  'POST /api/topics/:topic/:channel': operating({ action: 'empty' }),
  'POST /api/publish': operating({ topic, body: 'x' }),
  'POST /api/cancel': operating({ topic, id: '$id' }),
  'POST /api/promote': operating({ topic, id: '$id' }),
  'POST /api/rerun': [{ role: 'operator', body: { ...mine, id: '$id' }, status: 404 }],
  'POST /api/replace': operating({ topic, publish_id: 'later', body: 'x' }),
  'POST /api/seek': operating({ ...mine, to: '1h' }),
  'POST /api/dead': operating({ ...mine, action: 'drop' }),
  'PUT /api/settings': operating({ rate: 5 }, MINE),
  'PUT /api/schedules/:name': operating({ topic, every: '1d', body: 'x' }),
  'POST /api/schedules/:name': operating({ action: 'pause' }),
  'POST /api/bulk': [
    ...operating({ action: 'pause', targets: [mine] }),
    { role: 'admin', body: { action: 'delete', targets: [mine] } },
  ],

  'DELETE /api/topics/:topic': [{ role: 'admin' }],
  'DELETE /api/topics/:topic/:channel': [{ role: 'admin' }],
  'DELETE /api/nodes/:node': [{ role: 'admin', body: { topic } }],
  'DELETE /api/schedules/:name': [{ role: 'admin' }],
  'PUT /config/:opt': [{ role: 'admin', body: 'fatal' }],
}

/** The routes that change nothing in the cluster, although they are not a GET. */
const SESSION_ROUTES = new Set(['POST /api/login', 'POST /api/logout'])

/** Each change to the cluster has a preview, which admits the same roles. */
const PREVIEWS = Object.entries(DECLARED)
  .filter(([route]) => /^(?!GET)\w+ \/api\//.test(route) && !SESSION_ROUTES.has(route))
  .map(([route, rows]) => {
    const previews = rows.map((row): Row => ({ ...row, status: 200 }))
    return [route.replace('/api/', '/api/preview/'), previews] as const
  })
const ROWS = { ...DECLARED, ...Object.fromEntries(PREVIEWS) }

class Site {
  readonly #admin: Nsqadmin
  readonly #node: string

  private constructor(admin: Nsqadmin, node: string) {
    this.#admin = admin
    this.#node = node
  }

  static async start(t: TestContext, { nsqd }: Stage, readOnly = false): Promise<Site> {
    using folder = new TempFolder('nsqadmin')
    writeFileSync(folder.at('secret'), `${OWNER}:${PASSWORD}`)
    const admin = await Nsqadmin.start({
      httpAddress: '127.0.0.1:0',
      lookupdHttpAddresses: [nsqd.httpAddress],
      nsqdSecretFile: folder.at('secret'),
      users: ROLES.slice(1).map((role) => `${role}:${role}:${HASH}`),
      // It stands in for Graphite, and refuses the proxy's requests.
      graphiteUrl: `http://${nsqd.httpAddress}`,
      proxyGraphite: true,
      httpClientRequestTimeoutMs: 20_000,
      readOnly,
    })
    t.after(() => admin.close())
    return new Site(admin, nsqd.httpAddress)
  }

  /** The headers of a new session. */
  async logIn(role: Role): Promise<Record<string, string>> {
    if (role === 'anyone') return {}
    const response = await fetch(`http://${this.#admin.httpAddress}/api/login`, {
      method: 'POST',
      body: JSON.stringify({ user: role, password: PASSWORD }),
    })
    const cookie = response.headers.get('set-cookie')!.split(';')[0]!
    const session = await fetch(`http://${this.#admin.httpAddress}/api/session`, {
      headers: { cookie },
    })
    const { csrf_token: token } = (await session.json()) as { csrf_token: string }
    return { cookie, 'x-csrf-token': token }
  }

  /** Of a stream it reads the first part only. */
  async send(headers: Record<string, string>, route: string, row: Row, scene: Scene) {
    const [method = '', pattern = ''] = route.split(' ')
    const path = pattern
      .replace(/:topic|:name/, '$topic')
      .replace(':channel', 'mine')
      .replace(':opt', method === 'GET' ? 'users' : 'log_level')
      .replace(':node', this.#node)
    const body = typeof row.body === 'object' ? JSON.stringify(row.body) : row.body
    const response = await fetch(
      `http://${this.#admin.httpAddress}${filled(`${path}?${row.query ?? ''}`, scene)}`,
      { method, headers, body: body === undefined ? null : filled(body, scene) },
    )
    const { status } = response
    if (response.headers.get('content-type')?.includes('event-stream') !== true)
      return { status, text: await response.text() }
    const reader = response.body!.getReader()
    const text = Buffer.from((await reader.read()).value as Uint8Array).toString()
    await reader.cancel()
    return { status, text }
  }
}

async function sceneOf(stage: Stage): Promise<Scene> {
  const scene = await stage.scene()
  await until('the topic is listed', async () =>
    (await stage.request(`${OWNER}:${PASSWORD}`, `GET /lookup?topic=${scene.topic}`)).text.includes(
      '"other"',
    ),
  )
  return scene
}

test('every route of nsqadmin admits the right roles, and shows each only what it may read', async (t) => {
  const stage = await Stage.start(t)
  const shared = await sceneOf(stage)
  const served = recordRoutes(t)
  const site = await Site.start(t, stage)
  assert.deepEqual(served(), Object.keys(ROWS).toSorted(), 'each route needs rows')
  const before = await stage.state(shared)
  const sessions = new Map<Role, Record<string, string>>()
  for (const role of ROLES) sessions.set(role, await site.logIn(role))
  for (const [route, rows] of Object.entries(ROWS)) {
    const isChange = !/^GET|\/preview\//.test(route) && !SESSION_ROUTES.has(route)
    for (const row of rows) {
      await t.test(route, async () => {
        for (const role of ROLES) {
          const isAdmitted = ROLES.indexOf(role) >= ROLES.indexOf(row.role)
          // A tail adds a channel.
          const isFresh = isAdmitted && (isChange || route === 'GET /api/tail')
          const scene = isFresh ? await sceneOf(stage) : shared
          const session = SESSION_ROUTES.has(route) ? await site.logIn(role) : sessions.get(role)!
          const { status, text } = await site.send(session, route, row, scene)
          const expected = isAdmitted
            ? [row.status ?? 200, row.reveals ?? []]
            : [role === 'anyone' ? 401 : 403, []]
          const message = `${role}: ${status} ${text.slice(0, 500)}`
          assert.deepEqual([status, revealedBy(text)], expected, message)
          if (isFresh) assert.doesNotMatch(text, /"ok":false|AUTH_FIRST/, message)
          if (role === 'anyone') assert.doesNotMatch(text, /\bt1\b/, message)
        }
      })
    }
  }
  assert.deepEqual(
    await stage.state(shared),
    before,
    'a refused request or a GET has had an effect',
  )
})

test("every change needs the session's token, and is refused with --read-only", async (t) => {
  const stage = await Stage.start(t)
  const scene = await sceneOf(stage)
  const [site, readOnly] = [await Site.start(t, stage), await Site.start(t, stage, true)]
  const withoutToken = { cookie: (await site.logIn('admin'))['cookie']! }
  const session = await readOnly.logIn('admin')
  for (const [route, rows] of Object.entries(ROWS)) {
    if (route.startsWith('GET') || SESSION_ROUTES.has(route)) continue
    for (const row of rows) {
      assert.match((await site.send(withoutToken, route, row, scene)).text, /BAD_CSRF_TOKEN/, route)
      assert.match((await readOnly.send(session, route, row, scene)).text, /READ_ONLY/, route)
    }
  }
})
