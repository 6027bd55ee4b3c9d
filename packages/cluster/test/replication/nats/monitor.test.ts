import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { HttpClient } from '@tsq/daemon'

import { monitorUrl, readMonitor } from '../../../src/replication/nats/health/monitor.ts'

const CONFIG = { sync_always: true, max_storage: 1_000, store_dir: '/data/jetstream' }

function read(pages: Readonly<Record<string, object>>) {
  const request: HttpClient['request'] = async ({ pathname }) => {
    const page = pages[pathname]
    return { status: page === undefined ? 404 : 200, text: JSON.stringify(page) }
  }
  return readMonitor({ request }, monitorUrl('nats-1:8222'), new AbortController().signal)
}

test("JetStream's configuration is read from /jsz if /varz was first asked too early", async () => {
  const stats = { storage: 10 }
  const usual = await read({ '/varz': { jetstream: { config: CONFIG, stats } } })
  assert.deepEqual([usual.isSynced, usual.limitBytes, usual.usedBytes], [true, 1_000, 10])
  const early = await read({ '/varz': { jetstream: { stats } }, '/jsz': { config: CONFIG } })
  assert.deepEqual(early, usual)
})

test('GOMAXPROCS is read', async () => {
  const { maxProcs } = await read({ '/varz': { gomaxprocs: 2, jetstream: { config: CONFIG } } })
  assert.equal(maxProcs, 2)
})

test('a server that has yet to start JetStream does not count as one that does not sync', async () => {
  const pages = {
    '/varz': { jetstream: {} },
    '/jsz': { disabled: true, config: { max_storage: 0 } },
  }
  await assert.rejects(read(pages), /JetStream is not running/)
})
