// What Admin reports of a job whose node has no replication, and stops or returns at any moment of a call.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '../src/api/admin.ts'
import { discover } from '../src/api/discover.ts'
import { AdminError } from '../src/api/error.ts'
import { TRANSPORT, type Transport } from '../src/api/transport.ts'
import { SourceError } from '../src/http/upstream-error.ts'
import type { Getter } from '../src/survey.ts'
import { producer, upstream } from './support/upstream.ts'

const [OWNER, OTHER] = ['127.0.0.1:1', '127.0.0.1:2']
const JOB = { publishId: 'job' }
/** More than any call makes. */
const REQUESTS = 24

interface Faults {
  /** Whether the job's node runs at the time of the request with this number. */
  readonly isRunning: (request: number) => boolean
  /** The status with which `/departed` fails. */
  readonly departedStatus?: number
  /** Whether the nodes replicate, though not this topic. */
  readonly isExempt?: boolean
  /** Set if nsqlookupd has restarted, so that it remembers no departure. */
  readonly reconnected?: number
  readonly lookupds?: readonly string[]
}

function adminOf(faults: Faults): Admin {
  const { isRunning, departedStatus, isExempt, reconnected, lookupds = ['lookupd:1'] } = faults
  let requests = 0
  const request: Transport['request'] = async (node, { path }) => {
    const running = isRunning(requests++) ? [OWNER, OTHER] : [OTHER]
    const topics = { topics: ['t'], tombstones: [false] }
    if (path === '/nodes')
      return { producers: running.map((one) => ({ ...producer(one), ...topics })) }
    if (path === '/departed') {
      if (departedStatus !== undefined) throw new SourceError('failed', node, departedStatus)
      return {
        departed: running.includes(OWNER) || reconnected ? [] : [{ node: OWNER, age_ms: 5 }],
      }
    }
    if (!running.includes(node)) throw new SourceError('connection refused', node, 0)
    if (path === '/info') return { features: ['jobs', 'calls', 'dead', 'results'] }
    if (path === '/dead/list') return { messages: [], left: 0 }
    if (path === '/stats') {
      const topic = {
        topic_name: 't',
        channels: [{ channel_name: 'c', depth: Number(node === OWNER) }],
      }
      return isExempt
        ? { topics: [{ ...topic, replicated: false }], replication: { home: '1_a' } }
        : { topics: [topic], reconnected_lookupds: reconnected }
    }
    if (path === '/channel/pause') return {}
    const job = { message_id: '0'.repeat(16), state: 'waiting', stored: true }
    const reply = node === OTHER ? { outcome: 'absent' } : { outcome: 'done', job, channels: ['c'] }
    return { replies: [{ ...reply, scope: 'node' }] }
  }
  const api: Getter = {
    get: async (node, path, params, read) =>
      read(await request(node, { method: 'GET', path, params })),
  }
  const transport: Transport = {
    lookupds,
    discover: (topic) => discover(api, { lookupds, nsqds: [] }, topic),
    request,
    close() {},
  }
  const options = { allowPartial: false, [TRANSPORT]: transport }
  return new Admin(options)
}

/** Each resolves to whether its result has covered the job. */
const CALLS: Record<string, (admin: Admin) => Promise<boolean>> = {
  findMessage: async (admin) => (await admin.findMessage('t', JOB)).stored,
  cancel: async (admin) => (await admin.cancel('t', JOB)).cancelled.length === 1,
  promote: async (admin) => (await admin.promote('t', JOB)).promoted.length === 1,
  countMessages: async (admin) => (await admin.countMessages('t', 'c')).waiting === 1,
  pauseChannel: async (admin) => (await admin.pauseChannel('t', 'c')).nodes.length === 2,
}

function cannotTell(error: unknown): boolean {
  return error instanceof AdminError && ['UNREACHABLE', 'INCOMPLETE'].includes(error.code)
}

for (const [name, call] of Object.entries(CALLS)) {
  test(`${name} covers a node that stops or returns, or says that it cannot tell`, async () => {
    assert.ok(await call(adminOf({ isRunning: () => true })))
    for (let start = 0; start < REQUESTS; start++) {
      for (let end = start + 1; end <= REQUESTS; end++) {
        const admin = adminOf({ isRunning: (at) => at < start || at >= end })
        assert.ok(await call(admin).catch(cannotTell), `away from request ${start} until ${end}`)
      }
    }
  })

  test(`${name} cannot tell while its only nsqlookupd may lack a running node`, async () => {
    const restarted = { isRunning: () => false, reconnected: 1 }
    await assert.rejects(call(adminOf(restarted)), /lookupd:1.*its list may lack some/)
    const lookupds = ['lookupd:1', 'lookupd:2']
    assert.ok(await call(adminOf({ isRunning: () => true, reconnected: 1, lookupds })))
    await assert.rejects(call(adminOf({ ...restarted, reconnected: 2, lookupds })), cannotTell)
  })

  test(`${name} names a stopped node, and does not take a failure of nsqlookupd for none`, async () => {
    for (const isExempt of [false, true])
      await assert.rejects(
        call(adminOf({ isRunning: () => false, isExempt })),
        /tsq forget 127.0.0.1:1/,
      )
    await assert.rejects(call(adminOf({ isRunning: () => false, departedStatus: 0 })), cannotTell)
    assert.ok(
      await call(adminOf({ isRunning: () => true, departedStatus: 404 })),
      "NSQ's nsqlookupd",
    )
  })
}

test('a replacement adds nothing while nsqlookupd may lack a running node', async () => {
  const admin = adminOf({ isRunning: () => false, reconnected: 1 })
  await assert.rejects(admin.replace('t', 'job', 'x'), /its list may lack some/)
})

test('an nsqlookupd that lists no node does not prove that a job is absent', async (t) => {
  const lookupd = await upstream(t, { '/nodes': { producers: [] }, '/departed': { departed: [] } })
  using admin = new Admin({ lookupd: lookupd.address })
  await assert.rejects(admin.cancel('t', JOB), { code: 'UNREACHABLE', message: /lists no nsqd/ })
})

test('a node that gossip reports as down stops no replacement, and nothing once it is forgotten', async (t) => {
  const nsqd = await upstream(t, {
    '/stats': {
      topics: [{ topic_name: 't', channels: [] }],
      gossip: { absent: [{ node: OWNER, state: 'dead' }] },
    },
    '/info': { features: ['jobs', 'results'] },
    '/topic/pause': {},
    '/message/replace': { result: 'added' },
  })
  const adminWith = async (routes: object): Promise<Admin> => {
    const lookupd = await upstream(t, {
      '/nodes': { producers: [producer(nsqd.address)] },
      ...routes,
    })
    const admin = new Admin({ lookupd: lookupd.address })
    t.after(() => admin.close())
    return admin
  }
  const before = await adminWith({ '/departed': { departed: [{ node: OWNER, age_ms: 5 }] } })
  await assert.rejects(before.pauseTopic('t'), /tsq forget/)
  assert.equal((await before.replace('t', 'job', 'x')).departed?.node, OWNER)
  const after = await adminWith({ '/departed': { departed: [] } })
  assert.deepEqual([(await after.pauseTopic('t')).ok, (await after.listTopics()).ok], [true, true])
  await assert.rejects((await adminWith({})).pauseTopic('t'), /gossip reports this node as down/)
})
