// Every way for one of three machines to limp, seen from every place where `tsq status` may run.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { verdictOf } from '../../../src/findings/faults/verdict.ts'
import { type Finding, sentenceOf } from '../../../src/findings/finding.ts'
import type { LinkOutcome } from '../../../src/responses/stats/index.ts'
import { report } from '../support.ts'
import { type Fault, findingsUnder, type Machine, MACHINES, type Place, PORTS } from './machines.ts'

interface Row extends Fault {
  readonly name: string
  readonly code: string
  /** What the finding's cause must say. */
  readonly says: RegExp
  /** The machine on which something may have to be restarted. */
  readonly failed?: Machine
}

const CUT: LinkOutcome = { result: 'unreachable' }
const NETWORK_STATES: [name: string, ports: number[] | undefined, LinkOutcome, says: string][] = [
  // TCP needs both directions, so a link that is cut one way looks the same.
  ['cut', undefined, CUT, 'nothing passes'],
  ["cut for NATS's routes", PORTS.routes, CUT, "nothing passes on NATS's routes\\."],
  ["cut for NATS's clients", PORTS.clients, CUT, "nothing passes on NATS's port 4222\\."],
  ["closed to NATS's clients", PORTS.clients, { result: 'refused' }, 'connections are refused'],
  ["cut for nsqd's TCP port", [4150], CUT, "nothing passes on nsqd's port 4150\\."],
  ["cut for nsqd's ports", PORTS.nsqd, CUT, "nsqd's port 4150 and nsqd's port 4151\\."],
  ['slow', undefined, { result: 'ok', ms: 600 }, 'a round trip takes up to 600 ms'],
  [
    'dropping large packets',
    undefined,
    { result: 'only small', ms: 2 },
    'only small messages pass',
  ],
]

function networkRows(): Row[] {
  return NETWORK_STATES.flatMap(([state, ports, outcome, says]) => {
    const between =
      (others: readonly Place[]): Row['connect'] & {} =>
      (from, to, port) => {
        const isOnLink =
          (from === 'ant' && others.includes(to)) || (to === 'ant' && others.includes(from))
        return isOnLink && (ports?.includes(port) ?? true) ? outcome : undefined
      }
    return [
      {
        name: `a link is ${state}`,
        connect: between(['bee']),
        code: 'LINK_FAULT',
        says: new RegExp(`the link between ant and bee: .*${says}`),
      },
      {
        name: `a machine's network is ${state}`,
        connect: between(['bee', 'cat']),
        code: 'MACHINE_CUT_OFF',
        says: new RegExp(`the links of ant to bee and cat: .*${says}`),
      },
    ]
  })
}

const onAnt =
  (ports: number[], result: LinkOutcome['result']): Row['connect'] & {} =>
  (_, to, port) =>
    to === 'ant' && ports.includes(port) ? { result } : undefined
const NATS = [...PORTS.clients, ...PORTS.routes]
const ANT = { failed: 'ant' } as const

const ROWS: Row[] = [
  ...networkRows(),
  {
    ...ANT,
    name: 'NATS is killed',
    connect: onAnt(NATS, 'refused'),
    code: 'NATS_SERVER_DOWN',
    says: /Nothing listens at NATS server ant:4222/,
  },
  {
    ...ANT,
    name: 'NATS is frozen',
    connect: onAnt(NATS, 'silent'),
    code: 'NATS_SERVER_DOWN',
    says: /to NATS server ant:4222 open, but get no answer/,
  },
  {
    ...ANT,
    name: 'nsqd is killed',
    connect: onAnt(PORTS.nsqd, 'refused'),
    code: 'UNREACHABLE',
    says: /nsqd ant:4151/,
  },
  {
    ...ANT,
    name: 'nsqd is frozen, or its disk hangs',
    connect: onAnt(PORTS.nsqd, 'silent'),
    code: 'UNREACHABLE',
    says: /nsqd ant:4151/,
  },
  {
    ...ANT,
    name: "NATS's disk is hung, read-only or full",
    natsDiskMs: { ant: 1_500 },
    code: 'NATS_SERVER_SLOW',
    says: /nats-ant \(ant:4222\) has not stored/,
  },
  {
    ...ANT,
    name: 'both disks hang',
    natsDiskMs: { ant: 1_500 },
    connect: onAnt(PORTS.nsqd, 'silent'),
    code: 'NATS_SERVER_SLOW',
    says: /nats-ant/,
  },
  {
    name: "NATS's disk is slow",
    natsDiskMs: { ant: 700 },
    code: 'NATS_SERVER_SLOW',
    says: /nats-ant .* only after 700 ms/,
  },
  {
    name: "nsqd's disk is slow",
    nsqdDiskMs: { ant: 700 },
    code: 'DISK_SLOW',
    says: /ant:4151 take 700 ms/,
  },
  {
    name: "nsqd's disk stalls between two tests",
    slow: 'ant',
    code: 'NODE_SLOW',
    says: /^nsqd ant:4151 keeps answering the other nodes late/,
  },
  {
    name: 'nsqd stutters, and answers some tests late',
    slow: 'ant',
    connect: (from, to, port) =>
      (from === 'ant' && port < 6000) || (to === 'ant' && PORTS.nsqd.includes(port))
        ? { result: 'ok', ms: 3_000 }
        : undefined,
    code: 'NODE_SLOW',
    says: /^nsqd ant:4151 keeps/,
  },
  {
    name: "one machine's resolver is slow",
    connect: (from, to, port) =>
      from === 'ant' && to !== 'ant' && port < 6000
        ? { result: 'unresolved', error: 'no answer' }
        : undefined,
    code: 'NAME_UNRESOLVED',
    says: /^ant cannot look up bee and cat: no answer/,
  },
  {
    name: 'one name does not resolve',
    connect: (from, to, port) =>
      from !== 'ant' && to === 'ant' && port < 6000
        ? { result: 'unresolved', error: 'ENOTFOUND' }
        : undefined,
    code: 'NAME_UNRESOLVED',
    says: /cannot look up ant: ENOTFOUND/,
  },
]

const BLAMING =
  /^(MACHINE_CUT_OFF|LINK_FAULT|NATS_SERVER_DOWN|NATS_SERVER_SLOW|DISK_SLOW|NODE_SLOW|NAME_UNRESOLVED)$/

/** The findings that advise ending a process, unless they are about the failed machine alone. */
function harmful(findings: readonly Finding[], failed?: Machine): string[] {
  return findings
    .filter(({ next }) => /\b(stop|stopping|restart|replace|kill|drain)\b/i.test(next))
    .filter(
      ({ cause }) =>
        MACHINES.find((one) => cause.indexOf(one) === cause.search(/\b(ant|bee|cat)\b/)) !== failed,
    )
    .map(sentenceOf)
}

for (const row of ROWS) {
  test(row.name, () => {
    for (const reader of [...MACHINES, 'desk'] as const) {
      const findings = findingsUnder(row, reader)
      const shown = `from ${reader}:\n${findings.map(sentenceOf).join('\n')}`
      assert.deepEqual(harmful(findings, row.failed), [], shown)
      assert.ok(
        findings.some(({ code, cause }) => code === row.code && row.says.test(cause)),
        shown,
      )
      const blamed = findings.filter(({ code }) => BLAMING.test(code))
      assert.deepEqual(
        blamed.map(({ code }) => code),
        BLAMING.test(row.code) ? [row.code] : [],
        shown,
      )
      if (blamed[0] !== undefined && blamed[0].level !== 'notice')
        assert.equal(findings[0], blamed[0], shown)
    }
  })
}

test('nodes whose tests are missing get no healthy machine restarted while status reaches them', () => {
  for (const row of ROWS) {
    assert.deepEqual(harmful(findingsUnder(row, 'desk', true), row.failed), [], row.name)
  }
})

test('a cluster without a fault has no finding about one', () => {
  assert.deepEqual(
    findingsUnder({}, 'desk').filter(({ level, code }) => level !== 'notice' || BLAMING.test(code)),
    [],
  )
})

test('a node that only status cannot reach is said to be running', () => {
  const [first, ...others] = findingsUnder(
    { connect: (from, to) => (from === 'desk' && to === 'ant' ? CUT : undefined) },
    'desk',
  )
  assert.equal(
    first!.next,
    'It answered bee:4151 and cat:4151 in the last test. Unless it has just stopped, check the way to it from here.',
  )
  assert.ok(others.every(({ level }) => level === 'notice'))
})

test("one machine's slow links do not explain a server that is missing on another", () => {
  const findings = findingsUnder(
    {
      connect: (from, to, port) =>
        from === 'ant' && to !== 'ant' && port === 4222 ? { result: 'ok', ms: 316 } : undefined,
      natsDiskMs: { bee: 1_500 },
    },
    'desk',
  )
  const textOf = (code: string) => sentenceOf(findings.find((one) => one.code === code)!)
  assert.match(textOf('MACHINE_CUT_OFF'), /links of ant/)
  assert.match(textOf('NATS_SERVER_SLOW'), /^NATS server nats-bee .* has not stored/)
  assert.match(textOf('NATS_SERVER_MISSING'), /Check that nats-bee is running/)
})

test('the view of one isolated node is given as that', () => {
  const row = ROWS.find(({ name }) => name === "a machine's network is cut")!
  assert.match(findingsUnder(row, 'ant')[0]!.next, /If they are, check .* between them and ant\./)
  assert.match(findingsUnder(row, 'desk')[0]!.cause, /The links between the others work\.$/)
})

test('with two machines off, the advice is about them and not about the survivor', () => {
  const findings = findingsUnder({ connect: (_, to) => (to === 'ant' ? undefined : CUT) }, 'desk')
  const advice = findings.map(({ next }) => next).join('\n')
  assert.match(advice, /^Check that bee and cat are up\./)
  assert.match(advice, /^Repair bee and cat, /m)
  assert.doesNotMatch(advice, /that ant is up|network of ant/)
})

test('NATS that is down for all is one finding about the servers', () => {
  const [first, second] = findingsUnder(
    { connect: (_, __, port) => (NATS.includes(port) ? { result: 'refused' } : undefined) },
    'desk',
  )
  assert.match(first!.cause, /ant:4222, .*bee:4222 and .*cat:4222/)
  assert.deepEqual([first!.code, second!.code], ['NATS_SERVER_DOWN', 'NO_QUORUM'])
})

function causesOf(diagnoses: Record<string, object>): string[] {
  const nodes = Object.entries(diagnoses).map(([address, diagnosis]) =>
    report(address, { replication: { diagnosis } }),
  )
  return verdictOf(nodes).findings.map(({ code, cause }) => `${code} ${cause}`)
}

test('a lost machine whose name only one node still resolves is not taken for a broken link', () => {
  const findings = findingsUnder(
    {
      connect: (from, to) => {
        if (to !== 'ant') return undefined
        return from === 'cat' ? { result: 'unresolved', error: 'ENOTFOUND' } : CUT
      },
    },
    'desk',
  )
  const advice = findings.map(({ next }) => next).join('\n')
  assert.match(advice, /^Check that ant is up/)
  assert.ok(!findings.some(({ code }) => code === 'LINK_FAULT'), advice)
})

test('a machine that only an earlier test has reached may have failed since', () => {
  const ant = { node: 'ant:4151', address: 'ant:4151' }
  const causes = causesOf({
    'bee:4151': { nodes: [{ ...ant, ...CUT }] },
    'cat:4151': { age_ms: 6_000, took_ms: 5_000, nodes: [{ ...ant, result: 'ok' }] },
  })
  assert.match(
    causes.join('\n'),
    /^LINK_FAULT .* no response from ant, which may have failed since it passed a test that began 11 s ago\.$/,
  )
})

test('on one host, a node that reaches no server is named by its port', () => {
  const causes = causesOf({
    '127.0.0.1:1': { servers: [{ address: '127.0.0.1:8', result: 'ok' }] },
    '127.0.0.1:2': { servers: [{ address: '127.0.0.1:9', result: 'silent' }] },
  })
  assert.match(
    causes.join('\n'),
    /^MACHINE_CUT_OFF Tests fail on the links of nsqd 127.0.0.1:2 to .*$/,
  )
})

test('a server that is listed by address is on the machine whose name resolves to it', () => {
  const causes = causesOf({
    'ant:4151': {
      servers: [
        { address: '127.0.0.1:4222', result: 'ok' },
        { address: '10.0.0.2:4222', ...CUT },
      ],
      nodes: [{ node: 'bee:4151', address: 'bee:4150', ip: '10.0.0.2', ...CUT }],
    },
  })
  assert.match(causes.join('\n'), /^MACHINE_CUT_OFF Tests fail on the links of ant to bee: .*$/)
})

test("NATS's limit on connections is no fault of a link", () => {
  const error = 'maximum account active connections exceeded'
  const causes = causesOf({
    'ant:4151': { servers: [{ address: 'n:4222', result: 'rejected', error }] },
  })
  assert.match(causes.join('\n'), /^NOT_CHECKED .*$/)
})
