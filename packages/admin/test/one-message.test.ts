import assert from 'node:assert/strict'
import type { Socket } from 'node:net'
import { test, type TestContext } from 'node:test'

import { Admin, callJob } from '../src/api/index.ts'
import { type Stub, upstream } from './support/upstream.ts'

const ID = '0123456789abcdef'

/** An nsqd that has the routes for messages, but not `POST /calls`. */
async function adminOf(t: TestContext, routes: Readonly<Record<string, Stub>>): Promise<Admin> {
  const { address } = await upstream(t, {
    '/info': { features: ['dead', 'find_message', 'jobs', 'manage_jobs', 'results'] },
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
    '/message/cancel': ({ socket }, response) => {
      if (used.has(socket)) socket.destroy()
      else response.end(JSON.stringify({ cancelled: ['workers'], late: [] }))
      used.add(socket)
    },
  })
  for (const publishId of ['a', 'b', 'c'])
    assert.deepEqual((await admin.cancel('mail', { publishId })).cancelled, ['workers'])
})

test('a change that may have been made is reported, and not sent again', async (t) => {
  let requests = 0
  const admin = await adminOf(t, {
    '/message/cancel': (_request, response) => {
      requests += 1
      response.writeHead(503).end(JSON.stringify({ message: 'NOT_SAVED' }))
    },
  })
  await assert.rejects(admin.cancel('mail', { publishId: 'a' }), { code: 'INCOMPLETE' })
  assert.equal(requests, 1)
})

test("the error for an unknown id quotes nsqd's reason, whatever its words are", async (t) => {
  const json = { message: 'MESSAGE_NOT_FOUND', detail: 'a reason of its own' }
  const admin = await adminOf(t, { '/message': { status: 404, json } })
  for (const id of [ID, { publishId: 'a' }]) {
    await assert.rejects(admin.findMessage('mail', id), {
      code: 'MESSAGE_NOT_FOUND',
      message: /was not found: on 127\.0\.0\.1:\d+ a reason of its own$/,
    })
  }
})

test('a job call to a node that does not answer such calls says what to do', async (t) => {
  await assert.rejects(callJob(await adminOf(t, {}), { op: 'find', topic: 'mail', id: ID }), {
    code: 'NOT_SUPPORTED',
    message: /127\.0\.0\.1:\d+ does not answer calls about single messages; it must be tsq's/,
  })
})
