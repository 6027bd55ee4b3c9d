// The last two lines of `tsq status`, for staged reports of three replicated nodes.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  clusterFindings,
  type ClusterStatus,
  finding,
  loggedFindings,
  type NodeReport,
  reportOf as nodeReportOf,
  statsIn,
} from '@tsq/admin'

import { reportOf } from '../../src/status/report.ts'
import { reportLines } from '../../src/status/text.ts'

const SERVERS = ['n1', 'n2', 'n3'].map((name) => ({ name, synced: true, version: '2.15.3' }))

function node(
  host: string,
  changes: object = {},
  topics: object[] = [],
  more: object = {},
): NodeReport {
  const replication = {
    state: 'open',
    available_replicas: 3,
    nats: { servers: SERVERS, streams_age_ms: 1 },
    diagnosis: { catch_up: { behind: [] }, members: { count: 3, absent: [], from_leader: true } },
    peers: ['a', 'b', 'c'].map((home) => ({ home, address: `${home}:4151` })),
    ...changes,
  }
  const stats = statsIn({ health: 'OK', flow: [], topics, replication, ...more })
  return nodeReportOf(`${host}:4151`, stats, { sentMs: 0, receivedMs: 0 })
}

function linesOf(staged: Partial<ClusterStatus>, showsAll = false): string[] {
  const cluster = {
    lookupds: [],
    nodes: [],
    unreachable: [],
    absent: [],
    departed: [],
    topics: [],
    findings: [],
    ...staged,
  }
  const findings = [...clusterFindings(cluster.nodes, []), ...cluster.findings]
  const lines = cluster.nodes.flatMap(({ address: daemon, node: own }) =>
    (own?.logged ?? []).map((line) => ({ ...line, daemon })),
  )
  findings.push(...loggedFindings(lines, findings))
  return reportLines(reportOf(cluster, [], findings), showsAll)
}

const onOne = (changes: object, topics?: object[]) => ({
  nodes: [node('a', changes, topics), node('b'), node('c')],
})
const onAll = (changes: object) => ({ nodes: ['a', 'b', 'c'].map((host) => node(host, changes)) })
const behind = (...names: string[]) => onOne({ diagnosis: { catch_up: { behind: names } } })
const partitioned = (standby?: object) => [
  { topic_name: 't', partitions: [{ partition: 0, leader: 'a:4151', depth: 0, standby }] },
]
const viaServer = (address: string) =>
  onOne({ diagnosis: { catch_up: { behind: [] }, servers: [{ address, result: 'ok' }] } })
const withStats = (more: object) => ({ nodes: [node('a', {}, [], more), node('b'), node('c')] })
const run = (firstMs: number, lastMs: number) => ({
  count: 9,
  first_age_ms: firstMs,
  last_age_ms: lastMs,
})
const refusing = (firstMs: number, lastMs: number) =>
  withStats({
    flow: [{ topic_name: 't', refusals: [{ reason: 'invalid', ...run(firstMs, lastMs) }] }],
  })
const logging = (level: string, ...texts: string[]) => {
  const line = { daemon: 'a', level, about: 'discovery', count: 1, last_age_ms: 1, lasting: true }
  return {
    ...onOne({}),
    findings: loggedFindings(
      texts.map((text) => ({ ...line, text })),
      [],
    ),
  }
}
const lastingError = (about: string) =>
  withStats({ node: { logged: [{ level: 'error', about, lasting: true }] } })

const CASES: [name: string, Partial<ClusterStatus>, stop: RegExp, verdict: RegExp][] = [
  ['everything works', onOne({}), /: yes$/, /^healthy$/],
  ['one node has not tested NATS', onOne({ diagnosis: {} }), /: yes$/, /^healthy$/],
  ['no node has tested NATS', onAll({ diagnosis: {} }), /: no \(no node has tested/, /^healthy$/],
  [
    "no node can report NATS's members",
    onAll({ diagnosis: { catch_up: { behind: [] } } }),
    /: no \(no node can report NATS's members/,
    /^healthy$/,
  ],
  ['there is one node', { nodes: [node('a')] }, /: no \(only one nsqd/, /^healthy$/],
  [
    'a server is copying',
    behind('n3'),
    /: no \(NATS has not caught up on n3\)/,
    /^no errors or warnings, 1 notice; 3 nodes answered, NATS is writable; missing: n3$/,
  ],
  [
    'no server says that it is current',
    behind('n1', 'n2', 'n3'),
    /: no /,
    /writable; not checked: whether the NATS servers have caught up$/,
  ],
  [
    'NATS lists nothing',
    onOne({ diagnosis: { catch_up: { error: 'timeout' } } }),
    /: no \(timeout\)/,
    /not checked/,
  ],
  [
    'a server is down',
    onOne({ available_replicas: 2, unavailable_servers: ['n2'] }),
    /: no /,
    /^1 warning; .*missing: n2$/,
  ],
  [
    'a node is starting',
    onOne({ state: 'connecting' }),
    /: no \(replication is not open on a:4151\)/,
    /^no errors.*not checked: replication on a:4151$/,
  ],
  [
    'a node is absent',
    { ...onOne({}), absent: ['d:4151'] },
    /: no \(no answer from d:4151\)/,
    /^no errors.*missing: d:4151$/,
  ],
  [
    'a node without a replica stream has left',
    {
      ...onOne({}),
      departed: ['d:4151'],
      findings: [finding('NODE_LEFT', { cause: 'left', advice: 'start', node: 'd:4151' })],
    },
    /: yes \(a node has already left\)/,
    /^no errors.*missing: d:4151$/,
  ],
  [
    'a standby is reading',
    onOne({}, partitioned({ state: 'reading', address: 'b:4151' })),
    /: no \(a standby/,
    /^healthy$/,
  ],
  [
    'no node can be a standby',
    onOne({}, partitioned({ state: 'none', lag_ms: 60_000 })),
    /: yes$/,
    /^healthy, 1 notice$/,
  ],
  [
    'a topic is not replicated',
    onOne({}, [{ topic_name: 't' }]),
    /: yes \(the messages and schedules of its local topics wait/,
    /^healthy$/,
  ],
  [
    'NATS is not monitored',
    onAll({ nats: { servers: [{ name: 'n1' }], streams_age_ms: 1 } }),
    /: yes \(no nsqd reads/,
    /^no errors.*not checked: syncing/,
  ],
  [
    'NATS needs a restart to sync',
    onAll({ nats: { servers: [{ name: 'n1', synced: false }], streams_age_ms: 1 } }),
    /: yes$/,
    /^1 warning; /,
  ],
  [
    'a node has only a remote NATS server',
    viaServer('b:4222'),
    /: no .*only one NATS server on a:4151/,
    /^healthy$/,
  ],
  ['a node has only its own NATS server', viaServer('a:4222'), /: yes$/, /^healthy$/],
  [
    'a node is in another cluster',
    { nodes: [node('a'), node('b'), node('d', { peers: [] })] },
    /: no .*no other node sees d:4151/,
    /^healthy$/,
  ],
  [
    'a new node has joined nodes of 0.9.0, which do not list it',
    { nodes: [node('a', { home: 'a' }), node('b', { home: 'b' }), node('d', { older_peers: [] })] },
    /: yes$/,
    /^healthy$/,
  ],
  [
    'topics wait for the upgrade',
    onOne({ home: 'a' }, [{ topic_name: 't', replicated: true }]),
    /: yes$/,
    /^healthy, 1 notice$/,
  ],
  [
    'some messages are on one disk',
    onOne({ without_copy_bytes: 9 }),
    /: no \(some messages are not replicated/,
    /^healthy, 1 notice$/,
  ],
  [
    'the stream of an absent node is being restored',
    onOne({ adopted: [{ home: 'd', from: 'd:4151', state: 'reading' }] }),
    /: no \(the stream of an absent node/,
    /^1 warning/,
  ],
  [
    'a node has just fallen silent',
    onOne({ absent_peers: [{ address: 'd:4151', age_ms: 9_000 }] }),
    /: no \(the other nodes report a node as absent/,
    /^1 warning/,
  ],
  [
    'a backlog fits nowhere else',
    {
      nodes: [
        node('a', { home: 'a', bytes: 2e12 }),
        node('b', {}, [], { node: { disk_free_bytes: 1e12 } }),
      ],
    },
    /: no .*room for the backlog of a:4151/,
    /^healthy/,
  ],
  [
    'there is one nsqlookupd',
    { ...onOne({}), lookupds: ['a:4161'] },
    /: yes \(only one nsqlookupd/,
    /^healthy$/,
  ],
  [
    'a logged error lasts',
    logging('error', 'no answer'),
    /: yes$/,
    /^no errors.*ongoing: PROBLEM_LOGGED$/,
  ],
  ['a producer has made one mistake', refusing(2_000, 1_000), /: yes$/, /^healthy, 1 notice$/],
  [
    'a producer keeps being refused',
    refusing(80_000, 1_000),
    /: yes$/,
    /^no errors.*ongoing: PUBLISHES_REFUSED$/,
  ],
  ['a producer was corrected', refusing(180_000, 61_000), /: yes$/, /^healthy, 1 notice$/],
  [
    'clients keep being denied',
    withStats({ node: { denied_clients: run(80_000, 1_000) } }),
    /: yes$/,
    /^no errors.*ongoing: CLIENTS_DENIED/,
  ],
  [
    'a node misses an nsqlookupd',
    lastingError('discovery'),
    /: no .*cannot reach an nsqlookupd/,
    /^(?!healthy)/,
  ],
  ['a key file is invalid', lastingError('reload'), /: no .*would not start again/, /^(?!healthy)/],
  ['the error is not about redundancy', lastingError(''), /: yes$/, /^(?!healthy)/],
  [
    'a topic is still full',
    withStats({ flow: [{ topic_name: 't', full: 't is full' }] }),
    /: yes$/,
    /^no errors.*ongoing: PUBLISHES_REFUSED$/,
  ],
  [
    'messages keep expiring',
    withStats({
      flow: [
        { topic_name: 't', discards: [{ channel: 'c', reason: 'expired', ...run(80_000, 1_000) }] },
      ],
    }),
    /: yes$/,
    /^no errors.*ongoing: MESSAGES_DISCARDED$/,
  ],
  [
    'a disk has no inodes',
    withStats({ node: { disk_free_inodes: 0 } }),
    /: no \(a disk/,
    /^1 error/,
  ],
  [
    'a disk is read-only',
    withStats({ node: { disk_read_only: true } }),
    /: no \(a disk/,
    /^1 error/,
  ],
  [
    'input keeps being ignored',
    withStats({ node: { logged: [{ level: 'warn', about: 'input', count: 2 }] } }),
    /: yes$/,
    /ongoing: PROBLEM_LOGGED/,
  ],
  [
    'dead letters keep being dropped',
    withStats({
      flow: [
        {
          topic_name: 't.c.dead',
          discards: [{ channel: 'kept', reason: 'dropped', ...run(80_000, 1_000) }],
        },
      ],
    }),
    /: yes$/,
    /ongoing: MESSAGES_DISCARDED$/,
  ],
]

for (const [name, staged, stop, verdict] of CASES) {
  test(`the verdict if ${name}`, () => {
    const lines = linesOf(staged)
    assert.match(lines.at(-2)!, stop)
    assert.match(lines.at(-1)!, verdict)
  })
}

test('a server that is still copying does not count as available', () => {
  assert.ok(linesOf(behind('n3')).includes('NATS: writable, 2 of 3 servers available, missing n3'))
})

const serverTests = (result: string) => [
  { address: 'a:4222', name: 'n1', result: 'ok' },
  { address: 'c:4222', result },
]
const natsLineOf = (diagnosis: object, changes: object = {}) =>
  linesOf(onAll({ nats: { servers: SERVERS, streams_age_ms: 6_500 }, diagnosis, ...changes })).find(
    (line) => line.startsWith('NATS: '),
  )

test("a count of servers that the report's own tests put in doubt is given with its age", () => {
  const all = 'NATS: writable, 3 of 3 servers available'
  for (const result of ['unreachable', 'unresolved', 'refused', 'silent'])
    assert.equal(
      natsLineOf({ servers: serverTests(result) }),
      `${all} 7s ago, but no node reaches c:4222 now`,
    )
  assert.equal(
    natsLineOf({ catch_up: { behind: [], error: 'Stream s has no leader' } }),
    `${all} 7s ago, but NATS does not confirm that now`,
  )
  for (const result of ['ok', 'rejected'])
    assert.equal(natsLineOf({ servers: serverTests(result) }), all)
  assert.equal(
    natsLineOf(
      { servers: serverTests('unreachable') },
      { available_replicas: 2, unavailable_servers: ['n3'] },
    ),
    'NATS: writable, 2 of 3 servers available, missing n3',
  )
})

test('a thousand topics with one leader take one line, which does not speak of partitions', () => {
  const topics = Array.from({ length: 1_000 }, (_, i) => ({
    name: `t${i}`,
    partitions: [{ partition: 0, leader: i % 2 ? 'a:4151' : 'b:4151', depth: 0 }],
  })) as unknown as ClusterStatus['topics']
  const lines = linesOf({ ...onOne({}), topics })
  assert.ok(lines.includes('leaders of 1000 topics: a:4151 (500), b:4151 (500)'), lines.join('\n'))
  assert.doesNotMatch(lines.join(), /partition/i)
  assert.match(linesOf({ ...onOne({}), topics }, true).join('\n'), /^t999 +a:4151$/m)
})

test('a channel that a node lacks is a warning if that node fills a deleted one that nobody consumes', () => {
  for (const [consumers, verdict] of [
    [0, /^2 warnings/],
    [1, /^healthy/],
  ] as const) {
    const nodes = ['a', 'b'].map((host) => {
      const channels = ['shared', host].map((name) => ({
        channel_name: name,
        depth: 5,
        client_count: consumers,
      }))
      const deleted = {
        node: {
          disk_free_bytes: 1e12,
          disk_size_bytes: 2e12,
          deleted_channels: [host === 'a' ? 't/b' : 't/a'],
        },
      }
      return node(host, {}, [{ topic_name: 't', message_count: 5, channels }], deleted)
    })
    assert.match(linesOf({ nodes }).at(-1)!, verdict)
  }
})

test('the report of a large healthy cluster fits on a screen', () => {
  const peers = Array.from({ length: 40 }, (_, i) => ({
    home: `host${i}`,
    address: `host${i}:4151`,
  }))
  const nodes = peers.map(({ home }) => node(home, { peers }))
  const findings = nodes.flatMap(({ address: cause }) => [
    finding('DISK_SLOW', { cause, advice: 'volume' }),
    finding('FALLING_BEHIND', { cause, advice: 'consumers' }),
  ])
  const lines = linesOf({ nodes, findings })
  assert.ok(lines.length <= 24, lines.join('\n'))
  assert.equal(lines.at(-1), 'healthy, 80 notices')
  assert.equal(
    linesOf({ nodes, findings }, true).filter((line) => line.includes('host')).length,
    120,
  )
})

test('one logged warning does not hide the next', () => {
  assert.match(linesOf(logging('warn', 'first', 'second', 'third')).join(), /first.*second.*third/)
})
