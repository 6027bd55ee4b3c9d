import assert from 'node:assert/strict'
import { test } from 'node:test'

import { failureOf } from '../../src/api/transport.ts'
import { lossFindings } from '../../src/findings/losses.ts'
import { clockFindings, nodeFindings, unreachableFinding } from '../../src/findings/nodes.ts'
import { Api } from '../../src/http/api.ts'
import { SourceError } from '../../src/http/upstream-error.ts'
import { upstream } from '../support/upstream.ts'
import { report } from './support.ts'

const ahead = (address: string, ms: number, tookMs = 0) =>
  report(address, { node: { time_ms: 60_000 + ms } }, tookMs)

test('the node whose clock differs from the others is named, whatever the reader’s shows', () => {
  const nodes = [ahead('a:1', 90_000), ahead('b:1', 90_400), ahead('c:1', 0), report('nsq:1')]
  const [finding, ...more] = clockFindings(nodes)
  assert.match(finding!.cause, /^The clock of c:1 is 90 s behind that of a:1\. .* of the majority/)
  assert.deepEqual(more, [])
  assert.match(
    clockFindings([nodes[0]!, nodes[2]!])[0]!.cause,
    /^The clock of a:1 is 90 s ahead.* No majority/,
  )
})

test('a slow response is no clock difference, and neither is a single node', () => {
  assert.deepEqual(clockFindings([ahead('a:1', 0), ahead('b:1', 4_900, 5_000)]), [])
  assert.deepEqual(clockFindings([ahead('a:1', 90_000)]), [])
  assert.deepEqual(clockFindings([]), [])
})

test('a loss is an error for an hour, unless the messages were still on the node', () => {
  const losses = [
    { what: 'recent', age_ms: 60_000 },
    { what: 'old', age_ms: 3_600_000 },
    { what: 'copies', age_ms: 0, recovered: true },
  ]
  const findings = lossFindings([report('a:1', { replication: { losses } })])
  assert.deepEqual(
    findings.map(({ code, level }) => `${level} ${code}`),
    ['error MESSAGES_LOST', 'notice MESSAGES_LOST', 'notice COPIES_LOST'],
  )
})

test('a delivered copy ends the earlier errors about its stream on all nodes, and no others', () => {
  const losses = [
    { what: 'earlier', age_ms: 9_000, stream: '1' },
    { what: 'later', age_ms: 1_000, stream: '1' },
    { what: 'another', age_ms: 9_000, stream: '2' },
  ]
  const findings = lossFindings([
    report('a:1', { replication: { losses } }),
    report('b:1', { replication: { delivered_copies: [{ stream: '1', age_ms: 5_000 }] } }),
  ])
  assert.deepEqual(
    findings.map(({ cause, level }) => `${level} ${cause.split(',')[0]}`),
    ['notice earlier', 'error later', 'error another'],
  )
})

const causesOf = (node: object): string[] =>
  nodeFindings(report('a:1', { node })).map(({ code, cause }) => `${code}: ${cause}`)

test('an unreadable segment and a disk that does not answer are errors', () => {
  assert.deepEqual(causesOf({ unreadable_segments: [{ file: '/d/1.log', error: 'EACCES' }] }), [
    'SEGMENT_UNREADABLE: a:1 cannot read /d/1.log, so the channels that need it are waiting: EACCES.',
  ])
  assert.deepEqual(causesOf({ disk_stalled_ms: 29_000 }), [])
  assert.match(causesOf({ disk_stalled_ms: 30_000 }).join(), /^DISK_STALLED: The disk of a:1/)
})

test('a disk that fails or has lost messages is an error', () => {
  const stats = { health: 'NOK - no space left', node: { lost_message_count: 3 } }
  assert.deepEqual(
    nodeFindings(report('a:1', stats)).map(({ level, cause }) => `${level}: ${cause}`),
    [
      'error: a:1 refuses publishes: no space left.',
      'error: a:1 has skipped 3 messages that it could not read from its disk.',
    ],
  )
})

test('a disk without room is a warning before a write fails, unlike one that is filled up to the reserve', () => {
  for (const [free, reserve, expected] of [
    [0, 0, 'warning'],
    [1e5, 2e4, 'warning'],
    [4e7, 1e8, 'warning'],
    [9e7, 1e8, 'notice'],
    [null, 1e8, undefined],
  ]) {
    const node = { disk_free_bytes: free, disk_reserve_bytes: reserve, disk_size_bytes: 1e10 }
    assert.equal(nodeFindings(report('a:1', { health: 'OK', node }))[0]?.level, expected)
  }
})

const nextOf = (free: number, reserve: number) => {
  const node = {
    disk_full: true,
    disk_error_code: 'ENOSPC',
    disk_free_bytes: free,
    disk_reserve_bytes: reserve,
  }
  return nodeFindings(report('a:1', { health: 'NOK - ENOSPC', node }))[0]!.next
}

test('a full disk asks for free space, since removed files first refill the blocks of root', () => {
  assert.match(nextOf(139_264, 1.5 * 1024 ** 2), /until "df" shows 4 MiB available/)
  assert.match(nextOf(0, 0), /until "df" shows 1 MiB available/)
})

test('the advice for a failing disk follows its cause', () => {
  const roomy = { disk_free_bytes: 9e7, disk_reserve_bytes: 6e6, disk_error_code: 'ENOSPC' }
  for (const [node, expected] of [
    [{ disk_error_code: 'EACCES' }, /owner/],
    [{ disk_error_code: 'EPERM' }, /owner/],
    [{ disk_error_code: 'EROFS' }, /read-only.*stop nsqd.*fsck.*Otherwise mount it for writing/],
    [{ disk_error_code: 'ESTALE' }, /detached, mount it.*over its data, unmount.*no schedules/],
    [{ disk_error_code: 'EMFILE' }, /ulimit/],
    [{ disk_error_code: 'EDQUOT', disk_full: true }, /quota/],
    [{ disk_error_code: 'constructor' }, /^$/],
    [{}, /^$/],
    [{ ...roomy, disk_free_inodes: 0 }, /no free inodes/],
    [{ ...roomy, disk_free_inodes: 5_000 }, /thin pool/],
    [{ ...roomy, disk_free_inodes: 0, disk_free_bytes: 0 }, /^To make room/],
  ] as const) {
    assert.match(nodeFindings(report('a:1', { health: 'NOK - x', node }))[0]!.next, expected)
  }
})

test('a checkpoint that cannot be saved is an error on a healthy node, and names its topic', () => {
  const file = { topic: 't', what: 'checkpoint of channel(c)', error: 'denied', code: 'EACCES' }
  const [found] = nodeFindings(report('a:1', { health: 'OK', node: { unsaved_files: [file] } }))
  assert.deepEqual([found?.code, found?.level], ['STATE_UNSAVED', 'error'])
  assert.match(found!.cause, /checkpoint of channel\(c\) of topic t/)
  assert.match(found!.next, /owner/)
})

test('a failing disk hides unsaved files only if it has one cause for all of them', () => {
  for (const [code, expected] of [
    ['EACCES', ['DISK_FAILING', 'STATE_UNSAVED']],
    ['EROFS', ['DISK_FAILING']],
  ] as const) {
    const file = { topic: 't', what: 'topic.json', error: 'x', code }
    const node = { disk_error_code: code, unsaved_files: [file] }
    const found = nodeFindings(report('a:1', { health: 'NOK - x', node }))
    assert.deepEqual(
      found.map((one) => one.code),
      expected,
    )
  }
})

test('a node that accepts the connection but does not answer may have a hung disk', async (t) => {
  const { address } = await upstream(t, {
    '/silent': () => undefined,
    '/reset': (request) => void request.socket.destroy(),
  })
  const findingFor = async (path: string, requestTimeoutMs: number) => {
    const api = new Api({ requestTimeoutMs })
    t.after(() => api.close())
    const error = await api.getText(address, path).catch((cause: unknown) => cause)
    assert.ok(error instanceof SourceError)
    const { message, ...failure } = failureOf(error)
    return unreachableFinding({ ...failure, error: message })
  }
  const silent = await findingFor('/silent', 300)
  assert.equal(silent.code, 'UNREACHABLE')
  assert.match(silent.next, /does not answer.*hung disk.*stopped.*descriptors/)
  assert.match((await findingFor('/reset', 60_000)).next, /^Check that it is running/)
})

test('silent discovery may be a hung disk only where the nodes serve it', () => {
  const server = { node: 'a:4151', kind: 'nsqlookupd', error: 'no answer', isSilent: true } as const
  assert.match(unreachableFinding(server, [], true).next, /hung disk/)
  assert.doesNotMatch(unreachableFinding(server, [], false).next, /hung disk/)
})

test('a node whose certificate is not accepted is not taken for a stopped one', () => {
  for (const reason of [
    'CERT_HAS_EXPIRED',
    'CERT_NOT_YET_VALID',
    'DEPTH_ZERO_SELF_SIGNED_CERT',
    'SELF_SIGNED_CERT_IN_CHAIN',
    'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
    'the certificate does not match the host name',
  ]) {
    const error = `Get "https://a:4152/stats": ${reason}`
    assert.match(unreachableFinding({ node: 'a:4151', kind: 'nsqd', error }).next, /^It is running/)
  }
})

test('a restore that did not finish is a warning', () => {
  const node = { unfinished_restore: '/data/.restoring' }
  const [found] = nodeFindings(report('a:1', { health: 'OK', node }))
  assert.deepEqual([found?.code, found?.level], ['MESSAGES_LOST', 'warning'])
  assert.match(found!.next, /empty directory.*delete .data..restoring/)
})

test('an outage of the auth servers is an error', () => {
  const [found] = nodeFindings(report('a:1', { health: 'OK', node: { auth_unavailable: true } }))
  assert.deepEqual([found?.code, found?.level], ['AUTH_UNAVAILABLE', 'error'])
})

function codeOf(status: number, serverCode?: string): string {
  const error = new SourceError(
    'Get "http://AUTH_1/stats"',
    'a:4151',
    status,
    undefined,
    serverCode,
  )
  const { message, ...failure } = failureOf(error)
  return unreachableFinding({ ...failure, error: message }).code
}

test('a node that cannot be read is reported as unauthorized by its status, not by its text', () => {
  assert.equal(codeOf(401), 'UNAUTHORIZED')
  assert.equal(codeOf(403, 'UNAUTHORIZED'), 'UNAUTHORIZED')
  assert.equal(codeOf(403, 'TLS_REQUIRED'), 'UNREACHABLE')
  assert.equal(codeOf(0), 'UNREACHABLE')
})

test('a truncated segment is an error before any reader has reached it', () => {
  const node = { truncated_segments: ['/data/1.log'] }
  const [found] = nodeFindings(report('a:1', { health: 'OK', node }))
  assert.deepEqual([found?.code, found?.level], ['MESSAGES_LOST', 'error'])
  assert.match(found!.cause, /truncated or removed .data.1.log/)
})

test("a full disk names NSQ's old files if removing them helps", () => {
  for (const [bytes, expected] of [
    [2e7, /--remove-old-files/],
    [100, /^To make room/],
  ] as const) {
    const node = {
      disk_full: true,
      disk_error_code: 'ENOSPC',
      disk_free_bytes: 0,
      nsq_file_bytes: bytes,
    }
    assert.match(nodeFindings(report('a:1', { health: 'NOK - ENOSPC', node }))[0]!.next, expected)
  }
})
