import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'

import { messagesLeft } from '@tsq/cluster/testing'
import type { StatsSnapshot } from '@tsq/admin/stats'

import type { Nsqd } from '../../src/nsqd.ts'
import { get, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'
import { adoptedStream, fakeReplication, replicationMetricsText } from '../support/replication.ts'

async function replicating(t: TestContext, view = fakeReplication()): Promise<Nsqd> {
  const nsqd = await runNsqd(t)
  const source = nsqd.statsSource()
  return Object.assign(nsqd, {
    statsSource: () => ({ ...source, topics: nsqd.broker.list(), replication: view }),
  })
}

async function stats(nsqd: Nsqd): Promise<StatsSnapshot> {
  return JSON.parse(await get(nsqd, '/stats?format=json')) as StatsSnapshot
}

describe('/stats of replicated topics', () => {
  it('shows which topics are replicated, and the stream state as the last key', async (t) => {
    const nsqd = await replicating(t)
    await post(nsqd, '/topic/create?topic=orders')
    await post(nsqd, '/topic/create?topic=clicks')
    const response = await stats(nsqd)
    const logged = (response.topics ?? []).map((topic) => [topic.topic_name, topic.replicated])
    assert.deepEqual(new Map(logged as [string, boolean][]).get('orders'), true)
    assert.deepEqual(new Map(logged as [string, boolean][]).get('clicks'), false)
    assert.equal(Object.keys(response).at(-1), 'replication')
    assert.equal(Object.keys(response.topics![0]!).at(-1), 'replicated')
    assert.deepEqual(response.replication, {
      home: '17_k3f9x2ab',
      state: 'open',
      error: '',
      term: 4,
      synced: true,
      bytes: 5_000,
      waiting_bytes: 300,
      without_copy_bytes: 0,
      last_ok_ms: 12,
      available_replicas: null,
      unavailable_servers: [],
      adopted: [
        {
          home: '18_abcdefgh',
          from: 'b1:4151',
          state: 'served',
          message_count: 120_431,
          depth: 400,
          bytes: 8_000,
          read_bytes: 8_000,
        },
      ],
      silent: [],
    })
  })

  it('has null for unknown values', async (t) => {
    const view = fakeReplication({
      streamName: undefined,
      state: 'connecting',
      isSynced: undefined,
      sinceOkMs: undefined,
      adopted: [adoptedStream({ state: 'reading', messageCount: undefined, depth: undefined })],
    })
    const { replication } = await stats(await replicating(t, view))
    assert.ok(replication !== undefined)
    const { home, synced, last_ok_ms: lastOkMs, adopted } = replication
    const [reading] = adopted
    assert.deepEqual(
      [home, synced, lastOkMs, reading?.message_count, reading?.depth],
      [null, null, null, null, null],
    )
  })

  it('is also at the end of the text format', async (t) => {
    const silent = [
      { streamName: '19_x', from: 'b3:4151', bytes: 7, why: 'no room', dueMs: undefined },
    ] as const
    const view = fakeReplication({ state: 'no quorum', error: 'insufficient storage', silent })
    const text = await get(await replicating(t, view), '/stats')
    const section = text.slice(text.indexOf('Replication:')).trimEnd().split('\n')
    assert.deepEqual(section, [
      'Replication:',
      '   [17_k3f9x2ab    ] state: no quorum (insufficient storage) term: 4 waiting: 300 without copy: 0 last ok: 12ms ago',
      '   adopted [18_abcdefgh    ] from: b1:4151 state: served depth: 400',
      '   silent  [19_x           ] from: b3:4151 bytes: 7 not taken: no room',
    ])
  })

  it('is absent without --replicate-to, also from /metrics', async (t) => {
    const nsqd = await runNsqd(t)
    await post(nsqd, '/topic/create?topic=orders')
    for (const path of ['/stats?format=json', '/stats', '/metrics']) {
      assert.doesNotMatch(await get(nsqd, path), /replicat/i, path)
    }
  })
})

describe('/metrics of replicated topics', () => {
  it('shows the quorum and the unreplicated bytes', () => {
    assert.match(replicationMetricsText(), /^nsqd_replication_up 1$/m)
    const initialSync = fakeReplication({ state: 'stating', unreplicatedBytes: 9 })
    assert.match(replicationMetricsText(initialSync), /^nsqd_replication_up 1$/m)
    assert.match(replicationMetricsText(initialSync), /^nsqd_replication_without_copy_bytes 9$/m)
    for (const state of ['connecting', 'no quorum'] as const) {
      assert.match(replicationMetricsText(fakeReplication({ state })), /^nsqd_replication_up 0$/m)
    }
  })

  it('counts failed moves, but not the streams of stopped or slow nodes', () => {
    const stream = { streamName: 'h', from: 'b1:4151', bytes: 1, dueMs: undefined }
    const silent = [
      { ...stream, why: 'quiet' },
      { ...stream, why: 'stopped' },
      { ...stream, why: 'no room' },
    ] as const
    const unmoved = [{ topic: 't', reason: 'b1 is down', ms: 1, isRefusing: false }]
    const text = replicationMetricsText(fakeReplication({ silent, unmoved }))
    assert.match(text, /^nsqd_replication_unmoved 2$/m)
  })
})

describe('an adopted stream', () => {
  it('counts, for each topic, what its slowest channel has not finished', async (t) => {
    const nsqd = await runNsqd(t)
    for (const channel of ['fast', 'slow']) {
      await post(nsqd, '/topic/create?topic=orders')
      await post(nsqd, `/channel/create?topic=orders&channel=${channel}`)
    }
    for (const body of ['a', 'b', 'c']) await post(nsqd, '/pub?topic=orders', body)
    await post(nsqd, '/pub?topic=orders&defer=60000', 'later')
    await post(nsqd, '/channel/empty?topic=orders&channel=fast')
    await post(nsqd, '/pub?topic=without-a-channel', 'x')
    assert.equal(messagesLeft(nsqd.broker.list().map(({ own }) => own)), 5)
  })
})
