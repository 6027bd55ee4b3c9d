// nsqd may need much longer for a change of `partitions` than for any other request.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '../src/api/admin.ts'
import { type AdminRequest, TRANSPORT, type Transport } from '../src/api/transport.ts'
import type { SettingsChange, TopicSettingsOptions } from '../src/api/types.ts'
import { Api } from '../src/http/api.ts'
import { upstream } from './support/upstream.ts'

const FEATURES = ['settings', 'settings_dry_run']
const SETTINGS = { settings: {}, own: {}, from: {}, channels: {}, warnings: [] }

/** The additional time of each PUT, on two nodes. The first two are dry runs. */
async function workTimesOf(settings: SettingsChange, options?: TopicSettingsOptions) {
  const puts: AdminRequest[] = []
  const transport: Transport = {
    lookupds: [],
    discover: async () => ({ addresses: ['a:1', 'b:1'], failed: [], warnings: [] }),
    async request(_node, request) {
      if (request.method === 'PUT') puts.push(request)
      return request.path === '/info' ? { features: FEATURES } : SETTINGS
    },
    close() {},
  }
  const withTransport = { allowPartial: true, [TRANSPORT]: transport }
  using admin = new Admin(withTransport)
  await admin.setTopicSettings('t', settings, options)
  return puts.map(({ workMs }) => workMs ?? 0)
}

void test('only a change of partitions gets more time, which includes its pause', async () => {
  assert.deepEqual(await workTimesOf({ partitions: 6 }), [0, 0, 60_000, 60_000])
  const options = { maxPauseMs: 20_000 }
  assert.deepEqual(await workTimesOf({ partitions: '6' }, options), [0, 0, 80_000, 80_000])
  assert.deepEqual(await workTimesOf({ max_attempts: 6 }), [0, 0, 0, 0])
})

void test('that time is added to the timeout, and the error names the sum', async (t) => {
  const { address } = await upstream(t, { '/topic/settings': () => undefined })
  const api = new Api({ requestTimeoutMs: 20 })
  t.after(() => api.close())
  const request = { method: 'PUT', path: '/topic/settings', params: {}, workMs: 30 } as const
  await assert.rejects(api.request(address, request), /no answer within 50ms/)
})

void test("a caller's own timeout also limits a change of partitions", async (t) => {
  const { address } = await upstream(t, { '/topic/settings': () => undefined })
  const api = new Api({ requestTimeoutMs: 20, isTimeoutFixed: true })
  t.after(() => api.close())
  const request = { method: 'PUT', path: '/topic/settings', params: {}, workMs: 30 } as const
  await assert.rejects(api.request(address, request), /no answer within 20ms/)
})
