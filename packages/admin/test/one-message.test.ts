import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import { test, type TestContext } from 'node:test'

import type { JobUnknown } from '@tsq/protocol'

import { Admin, callJob } from '../src/api/index.ts'
import { type Stub, upstream } from './support/upstream.ts'

const ID = '0123456789abcdef'
const CANCELLED = { outcome: 'done', scope: 'node', channels: ['workers'], late: [] }

function unknown(mayHaveChanged: boolean): JobUnknown {
  const reason = { code: 'INCOMPLETE', detail: 'a partition has no leader' }
  return { outcome: 'unknown', scope: 'cluster', ...reason, may_have_changed: mayHaveChanged }
}

async function adminOf(t: TestContext, routes: Readonly<Record<string, Stub>>): Promise<Admin> {
  const { address } = await upstream(t, {
    '/info': { features: ['calls', 'results'] },
    '/stats': { topics: [{ topic_name: 'mail' }] },
    ...routes,
  })
  const admin = new Admin({ nsqd: address })
  t.after(() => admin.close())
  return admin
}

test('a cancellation succeeds although a proxy has closed the connection of the last one', async (t) => {
  const used = new WeakSet<Socket>()
  const admin = await adminOf(t, {
    '/calls': ({ socket }, response) => {
      if (used.has(socket)) socket.destroy()
      else response.end(JSON.stringify({ replies: [CANCELLED] }))
      used.add(socket)
    },
  })
  for (const publishId of ['a', 'b', 'c'])
    assert.deepEqual((await admin.cancel('mail', { publishId })).cancelled, ['workers'])
})

test('a change that may have been made is reported, and not sent again', async (t) => {
  let requests = 0
  const admin = await adminOf(t, {
    '/calls': (_request, response) => {
      requests += 1
      response.end(JSON.stringify({ replies: [unknown(true)] }))
    },
  })
  await assert.rejects(admin.cancel('mail', { publishId: 'a' }), { code: 'INCOMPLETE' })
  assert.equal(requests, 1)
})

test('a search that has missed a part says so, unless it may have made its change', async (t) => {
  const admin = await adminOf(t, { '/calls': { replies: [unknown(false)] } })
  for (const verb of ['findMessage', 'cancel', 'promote'] as const) {
    await assert.rejects(admin[verb]('mail', ID), {
      code: 'UNREACHABLE',
      message: /^cannot tell whether .*a partition has no leader/,
    })
  }
})

test('a job call to a node that does not answer such calls says what to do', async (t) => {
  const admin = await adminOf(t, { '/info': {} })
  await assert.rejects(callJob(admin, { op: 'find', topic: 'mail', id: ID }), {
    code: 'NOT_SUPPORTED',
    message: /127\.0\.0\.1:\d+ does not answer calls about single messages; it must be tsq's/,
  })
})

test('a publish id of a local topic is also searched on the peers of the given node', async (t) => {
  const job = { message_id: ID, state: 'waiting', stored: true }
  const peer = await upstream(t, {
    '/calls': { replies: [{ outcome: 'unchanged', scope: 'node', job, jobs: [] }] },
  })
  const admin = await adminOf(t, {
    '/info': { features: ['calls', 'results'], peers: [peer.address] },
    '/stats': { topics: [{ topic_name: 'mail', replicated: false }] },
    '/calls': { replies: [{ outcome: 'absent', scope: 'node' }] },
  })
  const { id, nodes } = await admin.findMessage('mail', { publishId: 'a' })
  assert.deepEqual([id, nodes[0]!.node], [ID, peer.address])
})
