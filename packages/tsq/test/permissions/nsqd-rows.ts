// Who may use each route of nsqd, and what they see. Every route needs an entry.

import { CONTENT, type Private, type User, USERS } from './stage.ts'

export interface Row {
  /** The query, or the whole target if it begins with a slash. See `filled` for its variables. */
  readonly target: string
  readonly body?: string
  /** All other users get 403, and a request without a valid secret 401. */
  readonly allows: readonly User[] | 'anyone'
  /** Of a permitted request; 200 by default. */
  readonly status?: number
  /** The private texts in the response to a permitted request; none by default. */
  readonly reveals?: readonly Private[] | ((user: User) => readonly Private[])
  /** Whether a permitted request leaves the scene fit for the next one, as every GET does. */
  readonly keepsScene?: true
  /** For a route whose work is too slow to run here. */
  readonly triesRefusalsOnly?: true
}

const MANAGERS: readonly User[] = ['manage', 'publish']
const DECLARERS: readonly User[] = [...MANAGERS, 'declare', 'queue']
const PUBLISHERS: readonly User[] = [...DECLARERS, 'publish_only']
const CONSUMERS: readonly User[] = ['subscribe_only', 'subscribe', 'all_channels', 'queue']
const DEAD_LETTER: readonly Private[] = [...CONTENT, 'error']

const TOPIC = 'topic=$topic'
const MINE = 'topic=$topic&channel=mine'
const NEW = 'topic=$topic&channel=new'
const SCHEDULE = 'name=$topic&topic=$topic'

type More = Partial<Row>
const row = (allows: Row['allows'], target = '', more: More = {}): Row => ({
  allows,
  target,
  ...more,
})
/** For a request that may be repeated. */
const again = (allows: Row['allows'], target = '', more: More = {}): Row =>
  row(allows, target, { keepsScene: true, ...more })
const operating = (target = '', more?: More): Row[] => [again(['operate'], target, more)]
const onToken = [row(CONSUMERS, 'token=$token'), row(CONSUMERS, '', { body: '["$token"]' })]
const onSchedule = [again(DECLARERS, SCHEDULE, { reveals: ['schedule'] })]

export const NSQD_ROWS: Readonly<Record<string, readonly Row[]>> = {
  'POST /pub': [
    again(PUBLISHERS, TOPIC, { body: 'x' }),
    again(PUBLISHERS, NEW, { body: 'x', status: 404 }),
  ],
  'POST /mpub': [again(PUBLISHERS, TOPIC, { body: 'x' })],
  'POST /pub/batch': [again(PUBLISHERS, TOPIC, { body: '{"messages":[{"body":"x"}]}' })],
  // Each call has its own permission; see calls.full.test.ts.
  'POST /calls': [
    again(USERS, '/calls', {
      body: '{"calls":[{"op":"find","topic":"$topic","channel":"mine","id":"dead","max_bytes":99,"headers":true}]}',
      reveals: (user) => (CONSUMERS.includes(user) ? DEAD_LETTER : []),
    }),
  ],
  'POST /watch': [
    again(USERS, '/watch', {
      body: '{"watch":[{"key":1,"topic":"$topic","channel":"mine","id":"dead"}],"wait_ms":5000}',
      reveals: (user) => (CONSUMERS.includes(user) ? ['key', 'error'] : []),
    }),
  ],
  'GET /peek': [
    row(CONSUMERS, MINE, { reveals: CONTENT }),
    row(['all_channels'], TOPIC, { status: 400 }),
  ],
  'GET /channel/messages': [
    row(CONSUMERS, MINE, { reveals: CONTENT }),
    row(CONSUMERS, `${MINE}&state=dead`, { reveals: DEAD_LETTER }),
    row(CONSUMERS, `${MINE}&state=finished`, { reveals: CONTENT }),
  ],
  'GET /message': [
    row(CONSUMERS, `${MINE}&publish_id=done&max_bytes=99`, { reveals: CONTENT }),
    row([...PUBLISHERS, ...CONSUMERS], `${MINE}&publish_id=done`),
    row(CONSUMERS, `${MINE}&id=$id`),
    row(['all_channels'], `${TOPIC}&id=$id&max_bytes=99`, { reveals: CONTENT }),
    row(CONSUMERS, `${MINE}&publish_id=dead&max_bytes=99`, { reveals: DEAD_LETTER }),
    row([...PUBLISHERS, ...CONSUMERS], `${MINE}&publish_id=dead`, {
      reveals: (user) => (CONSUMERS.includes(user) ? ['error'] : []),
    }),
    row([...PUBLISHERS, 'all_channels'], `${TOPIC}&publish_id=dead`, {
      reveals: (user) => (CONSUMERS.includes(user) ? ['error'] : []),
    }),
  ],
  'POST /message/cancel': [
    row([...MANAGERS, 'queue'], `${TOPIC}&id=$id`),
    again(PUBLISHERS, `${TOPIC}&publish_id=later&dry_run=true`),
  ],
  'POST /message/promote': [
    again(CONSUMERS, `${MINE}&id=$id`),
    again(['all_channels'], `${TOPIC}&id=$id`),
    again([...PUBLISHERS, 'all_channels'], `${TOPIC}&publish_id=later`),
  ],
  'POST /message/rerun': [again(CONSUMERS, `${MINE}&id=$done`)],
  'POST /message/replace': [
    again(PUBLISHERS, `${TOPIC}&publish_id=later`, { body: '{"body":"x"}' }),
  ],

  'POST /receive': [
    row(CONSUMERS, MINE, { reveals: CONTENT }),
    again(CONSUMERS, 'wait=0s', { body: '{"topic":"$topic","channel":"new"}' }),
    // This needs the permission for both channels.
    row(['all_channels'], `${TOPIC}&channel=other&finish=$token`, { reveals: CONTENT }),
  ],
  'POST /finish': onToken,
  'POST /extend': [again(CONSUMERS, 'token=$token')],
  'POST /progress': [again(CONSUMERS, 'token=$token&progress_json=1')],
  'POST /requeue': onToken.slice(0, 1),
  'POST /postpone': onToken.slice(0, 1),
  'POST /reject': onToken.slice(0, 1),

  'POST /topic/create': [again(PUBLISHERS, TOPIC)],
  'POST /topic/delete': [row(MANAGERS, TOPIC)],
  'POST /topic/unregister': [again(MANAGERS, TOPIC)],
  'POST /channel/unregister': [again(['subscribe'], MINE)],
  'POST /topic/empty': [again(MANAGERS, TOPIC)],
  // The node does not replicate.
  'POST /topic/grow': [row(MANAGERS, TOPIC, { status: 400 })],
  'POST /topic/pause': [again(MANAGERS, TOPIC)],
  'POST /topic/unpause': [again(MANAGERS, TOPIC)],
  'GET /topic/settings': [row(PUBLISHERS, TOPIC), row(PUBLISHERS, MINE)],
  'PUT /topic/settings': [
    again(DECLARERS, MINE, { body: '{"rate":5}' }),
    again(DECLARERS, NEW, { body: '{"rate":5}', status: 404 }),
  ],
  'GET /topic/shared': operating(),
  'GET /topic/settings/copy': [row(PUBLISHERS, TOPIC)],
  'PUT /topic/settings/copy': [
    again(DECLARERS, `${TOPIC}000`, {
      body: '{"revision":1,"topic":{},"channels":{"new":{"rate":5}}}',
    }),
  ],

  'GET /channel/keys': [row(CONSUMERS, MINE, { reveals: ['key'] })],
  'GET /channel/counts': [row(CONSUMERS, MINE)],
  'POST /channel/create': [again(CONSUMERS, NEW)],
  'PUT /channel/declare': [
    again(DECLARERS, MINE, { body: '{}' }),
    row(['queue'], NEW, { body: '{}' }),
    // The first channel of a topic.
    again(DECLARERS, `${TOPIC}000&channel=first`, { body: '{}' }),
  ],
  'POST /channel/delete': [row(['subscribe'], MINE)],
  'POST /channel/empty': [row(['subscribe'], MINE)],
  'POST /channel/pause': [
    row(['subscribe', 'queue'], MINE),
    row(['other_channel'], `${TOPIC}&channel=other`),
  ],
  'POST /channel/unpause': [again(['subscribe', 'queue'], MINE)],
  'POST /channel/seek': [row(['subscribe'], `${MINE}&to=channel:other`)],

  'GET /dead/list': [row(CONSUMERS, MINE, { reveals: DEAD_LETTER })],
  'POST /dead/return': [again(CONSUMERS, MINE)],
  'POST /dead/drop': [
    row(['subscribe'], MINE),
    row(['subscribe', 'queue'], `${MINE}&publish_id=dead`),
    row(['subscribe'], `${MINE}&publish_id=`, { triesRefusalsOnly: true }),
  ],

  'GET /schedules': [row(USERS)],
  'GET /schedule': [...onSchedule, row(USERS, 'name=$topic', { status: 400 })],
  'PUT /schedule': [again(DECLARERS, SCHEDULE, { body: '{"every":"1d","body":"x"}' })],
  'POST /schedule/pause': onSchedule,
  'POST /schedule/unpause': onSchedule,
  'POST /schedule/run': onSchedule,
  'POST /schedule/delete': [
    row(DECLARERS, SCHEDULE),
    // The permission for one topic does not reach the schedule of another.
    again(['other_topic'], 'name=$topic&topic=elsewhere', { status: 404 }),
  ],

  'GET /ping': [row('anyone')],
  'GET /ready': [row('anyone')],
  'GET /delivering': [row('anyone')],
  'GET /live': [row('anyone')],
  'GET /info': [row(USERS)],
  'GET /stats': [row(USERS), row(USERS, 'format=json')],
  'GET /metrics': [row(USERS)],
  'GET /diagnosis': [row(USERS, '', { status: 503 })],
  'POST /drain': operating(),
  'POST /departed/forget': operating('node=n:1'),
  'GET /stranded': operating(),
  'POST /stranded/deliver': operating('copy=c', { status: 404 }),
  'POST /stranded/drop': operating('copy=c', { status: 404 }),
  'GET /config/:opt': [row(USERS, '/config/users'), row(USERS, '/config/schedules')],
  'PUT /config/:opt': operating('/config/log_level', { body: 'fatal' }),

  'GET /lookup': [row(USERS, TOPIC)],
  'GET /departed': [row(USERS)],
  'GET /nodes': [row(USERS)],
  'GET /topics': [row(USERS)],
  'GET /channels': [row(USERS, TOPIC)],
  'POST /topic/tombstone': [again(MANAGERS, `${TOPIC}&node=n:1`)],

  'GET /debug/pprof/': operating(),
  'GET /debug/pprof/profile': operating('', { triesRefusalsOnly: true }),
  'GET /debug/pprof/heap': operating('', { triesRefusalsOnly: true }),
  'GET /debug/pprof/goroutine': operating(),
  'GET /debug/pprof/block': operating(),
  'GET /debug/pprof/cmdline': operating(),
  'PUT /debug/setblockrate': operating('rate=0'),
  'POST /debug/freememory': operating(),
}
