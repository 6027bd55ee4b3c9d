// What Admin reports of a topic with one partition, which moves between two nodes at any moment of
// a call.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '../src/api/admin.ts'
import { AdminError } from '../src/api/error.ts'
import { TRANSPORT, type Transport } from '../src/api/transport.ts'

const NODES = ['a:1', 'b:1']
const ID = '0'.repeat(16)
/** More than any call makes. */
const REQUESTS = 14

function statsOf(node: string, leader: string | null): Record<string, unknown> {
  const leads = node === leader
  const counters = { depth: 0, backend_depth: 0, message_count: 0, paused: false }
  const channel = {
    ...counters,
    channel_name: 'c',
    in_flight_count: 0,
    deferred_count: leads ? 3 : 0,
    requeue_count: 0,
    timeout_count: 0,
    client_count: 0,
    clients: [],
  }
  const partitions = [{ partition: 0, shard: 0, leader, ...(leads && { depth: 0 }) }]
  const topic = { ...counters, topic_name: 't', message_bytes: 0, channels: [channel], partitions }
  return { version: '1.3.0', health: 'OK', start_time: 1, topics: [topic] }
}

/** @param leaderAt the leader at the time of the request with this number. */
function adminOf(leaderAt: (request: number) => string | null): Admin {
  let requests = 0
  const transport: Transport = {
    lookupds: [],
    discover: async () => ({ addresses: NODES, failed: [], warnings: [] }),
    async request(node, { path }) {
      const leader = leaderAt(requests++)
      const leads = node === leader
      if (path === '/info') return { features: ['jobs', 'manage_jobs', 'dead'], peers: [] }
      if (path === '/stats') return statsOf(node, leader)
      if (path === '/dead/list') return { messages: [], left: leads ? 2 : 0 }
      if (path === '/channel/messages') {
        const message = { id: ID, state: 'waiting', attempts: 0, timestamp_ns: '1' }
        const body = { body_base64: '', body_bytes: 0, truncated: false }
        return { logs: leads ? [{ messages: [{ ...message, ...body }], more: false }] : [] }
      }
      throw new Error(`unexpected request for ${path}`)
    },
    close() {},
  }
  const options = { allowPartial: false, [TRANSPORT]: transport }
  return new Admin(options)
}

/** Each resolves to false if its result says that it may be incomplete. */
const CALLS: Record<string, (admin: Admin) => Promise<boolean>> = {
  async countMessages(admin) {
    const { waiting, deferred, inFlight, dead } = await admin.countMessages('t', 'c')
    assert.deepEqual([waiting, deferred, inFlight, dead], [0, 3, 0, 2])
    return true
  },
  async listMessages(admin) {
    const { messages, complete } = await admin.listMessages('t', 'c')
    if (complete) assert.equal(messages.length, 1)
    return complete
  },
}

for (const [name, call] of Object.entries(CALLS)) {
  test(`${name} is right, or says that it cannot tell`, async () => {
    assert.ok(await call(adminOf(() => NODES[0]!)))
    let doubts = 0
    for (const [from, to] of [NODES, NODES.toReversed()]) {
      for (let start = 0; start < REQUESTS; start++) {
        for (const gap of [0, 2, REQUESTS]) {
          const admin = adminOf((at) => (at < start ? from! : at < start + gap ? null : to!))
          const isSure = await call(admin).catch((error: unknown) => {
            if (error instanceof AdminError && error.code === 'UNREACHABLE') return false
            throw new Error(`it left ${from} at request ${start}, for ${gap}`, { cause: error })
          })
          if (!isSure) doubts += 1
        }
      }
    }
    assert.ok(doubts > 0)
  })
}
