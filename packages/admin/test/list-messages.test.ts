import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '../src/api/admin.ts'
import { TRANSPORT, type Transport } from '../src/api/transport.ts'

const idOf = (sequence: number): string => sequence.toString(16).padStart(16, '0')

/** A node whose log takes `requests` requests to search, and has no matching message. */
function adminOf(requests: number, features: readonly string[], onRequest = (): void => {}): Admin {
  const transport: Transport = {
    lookupds: [],
    discover: async () => ({ addresses: ['node'], failed: [], warnings: [] }),
    async request(_, { path, params }) {
      if (path === '/info') return { features }
      onRequest()
      const last = Number.parseInt(params['after'] ?? '0', 16) + 1
      return { logs: [{ messages: [], last: idOf(last), more: last < requests }] }
    },
    close() {},
  }
  const options = { allowPartial: false, [TRANSPORT]: transport }
  return new Admin(options)
}

test('a search that runs out of time says so, and the next page continues it', async (t) => {
  let nowMs = 0
  t.mock.method(performance, 'now', () => nowMs)
  const admin = adminOf(8, ['jobs', 'manage_jobs'], () => (nowMs += 1_000))
  const first = await admin.listMessages('t', 'c')
  assert.deepEqual([nowMs, first.complete], [5_000, false])
  assert.match(first.warnings.join(), /time limit/)
  const second = await admin.listMessages('t', 'c', { after: first.next })
  assert.deepEqual([nowMs, second.complete, second.next], [8_000, true, undefined])
})

test("NSQ's nsqd is not asked what it would ignore", async () => {
  const admin = adminOf(1, [], () => assert.fail('it was asked'))
  const unsupported = { code: 'NOT_SUPPORTED' }
  await assert.rejects(admin.listMessages('t', 'c'), unsupported)
  await assert.rejects(admin.dropDeadLetters('t', 'c', { publishId: 'a' }), unsupported)
  await assert.rejects(admin.promote('t', { publishId: 'a' }), unsupported)
})
