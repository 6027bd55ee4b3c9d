// The last two lines of `tsq status`, for staged reports of three replicated nodes.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  clusterFindings,
  type ClusterStatus,
  finding,
  type NodeReport,
  reportOf as nodeReportOf,
  statsIn,
} from '@tsq/admin'

import { reportOf } from '../../src/status/report.ts'
import { reportLines } from '../../src/status/text.ts'

const SERVERS = ['n1', 'n2', 'n3'].map((name) => ({ name, synced: true, version: '2.15.3' }))

function node(host: string, changes: object = {}, topics: object[] = []): NodeReport {
  const replication = {
    state: 'open',
    available_replicas: 3,
    nats: { servers: SERVERS, streams_age_ms: 1 },
    diagnosis: { catch_up: { behind: [] } },
    ...changes,
  }
  const stats = statsIn({ health: 'OK', flow: [], topics, replication })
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

const CASES: [name: string, Partial<ClusterStatus>, stop: RegExp, verdict: RegExp][] = [
  ['everything works', onOne({}), /: yes$/, /^healthy$/],
  ['one node is of 0.5.0', onOne({ diagnosis: {} }), /: yes$/, /^healthy$/],
  ['all nodes are of 0.5.0', onAll({ diagnosis: {} }), /: no \(no node has tested/, /^healthy$/],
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
    'a node has left',
    { ...onOne({}), departed: ['d:4151'] },
    /: no \(no answer from d:4151\)/,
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
    /: yes \(its unreplicated messages wait/,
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

test('partitions are not said to be delivered without a quorum, or to wait for a stopped node', () => {
  const silent = [{ home: 'd', from: 'd:4151', why: 'stopped', due_ms: 1 }]
  const text = linesOf(onOne({ state: 'no quorum', silent }, partitioned())).join('\n')
  assert.match(text, /messages of unpartitioned topics are still delivered/)
  assert.match(text, /Its unpartitioned messages .* wait for it/)
})

test('a channel that a node lacks is a warning if that node fills another that nobody consumes', () => {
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
      return node(host, {}, [{ topic_name: 't', message_count: 5, channels }])
    })
    assert.match(linesOf({ nodes }).at(-1)!, verdict)
  }
})

test('the report of a large healthy cluster fits on a screen', () => {
  const nodes = Array.from({ length: 40 }, (_, i) => node(`host${i}`))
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
