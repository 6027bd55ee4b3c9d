import assert from 'node:assert/strict'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { describe, it, mock } from 'node:test'

import { resolveOptions, silentLogger } from '@tsq/daemon'
import { Nsqd, type NsqdOptions, nsqdOptions } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

import { type DurableOptions, openBroker } from '../src/index.ts'

const GIVEN = {
  ackAfter: 'write',
  msgTimeoutMs: 1_500,
  maxReqTimeoutMs: 168 * 3_600_000,
  maxDeferTimeoutMs: 720 * 3_600_000,
  maxMsgSize: 2_000_000,
  maxBodySize: 9_000_000,
  newTopicChannels: ['send'],
  topics: [
    { match: 'orders', dedupe_by: 'json:/"id"', order_by: 'json:/customer', max_attempts: 3 },
    { match: 'orders', max_attempts: 5, count_requeues: false },
  ],
  schedules: [{ name: 'job', topic: 'orders', cron: '@yearly', body: '{"a":\n1}' }],
} as const satisfies Required<
  Omit<DurableOptions, 'dataPath' | 'topology' | 'inMemory' | keyof typeof TUNING>
>
const TUNING = {
  maxMsgTimeoutMs: 7200000,
  shutdownGraceMs: 3000,
  maxBytesPerFile: 50000000,
  diskReserve: 1000000,
  syncEvery: 100,
  syncTimeoutMs: 500,
  tailBytesPerTopic: 4194304,
  tailBytes: 33554432,
  maxOpenFiles: 100,
  memQueueSize: 50,
  maxEphemeralBytes: 30000000,
  maxDeferred: 5000,
  maxHeartbeatIntervalMs: 70000,
  maxRdyCount: 99,
  maxOutputBufferSize: 70000,
  maxOutputBufferTimeoutMs: 9000,
  minOutputBufferTimeoutMs: 30,
  outputBufferTimeoutMs: 200,
  connectionBytes: 200000000,
  maxChannelConsumers: 9,
  nodeId: 7,
  e2eLatencyWindowMs: 60000,
  runSchedules: 'yes',
  blockingSync: false,
  e2eLatencyPercentiles: [0.99],
} as const

async function embed(folder: TempFolder, options: Partial<DurableOptions>): Promise<void> {
  await (await openBroker({ ...options, dataPath: folder.path })).close()
}

async function warningsOf(folder: TempFolder, options: Partial<NsqdOptions>): Promise<string[]> {
  const logger = silentLogger()
  const warn = mock.method(logger, 'warn')
  const location = { dataPath: folder.path, tcpAddress: '127.0.0.1:0', httpAddress: '' }
  await (await Nsqd.start({ ...options, ...location }, logger)).close()
  return warn.mock.calls.map(({ arguments: [text] }) =>
    text.replace('openBroker() option not in effect: ', ''),
  )
}

describe('nsqd on the data path of an embedded broker', () => {
  it('names each option that it does not have, and how to keep them', async () => {
    using folder = new TempFolder('saved-options')
    await embed(folder, GIVEN)
    const topics = [{ match: 'orders', order_by: 'json:/customer', max_attempts: 3 }]
    const schedules = GIVEN.schedules.map((table) => ({ ...table, name: 'other' }))
    const options = { maxMsgSize: GIVEN.maxMsgSize, topics, schedules }
    assert.deepEqual(await warningsOf(folder, options), [
      'ack_after = "write" (now "fsync")',
      'msg_timeout = "1.5s" (now "1m0s")',
      'max_req_timeout = "168h0m0s" (now "1h0m0s")',
      'max_defer_timeout = "720h0m0s" (now "1h0m0s")',
      'max_body_size = 9000000 (now 5242880)',
      'new_topic_channels = ["send"] (now [])',
      'schedule "job"',
      'dedupe_by = "json:/\\"id\\"" for topics "orders"',
      'max_attempts = 5 for topics "orders"',
      'count_requeues = false for topics "orders"',
      `to keep these options, start with --config=${folder.at('embedded.cfg')}; to drop them, delete that file`,
      'SCHEDULE(job): deleted, because the configuration no longer has it',
    ])
  })

  it("does not start without the broker's topics and schedules", async () => {
    using folder = new TempFolder('saved-options')
    await embed(folder, GIVEN)
    await assert.rejects(warningsOf(folder, {}), /with topics and schedules, .* --config=/)
    await assert.rejects(warningsOf(folder, { topics: GIVEN.topics }), /with schedules, /)
    rmSync(folder.at('embedded.cfg'))
    assert.deepEqual(await warningsOf(folder, {}), [
      'SCHEDULE(job): deleted, because the configuration no longer has it',
    ])
  })

  it('has all of them with the saved file as its configuration', async () => {
    using folder = new TempFolder('saved-options')
    await embed(folder, { ...GIVEN, ...TUNING })
    const argv = [`--config=${folder.at('embedded.cfg')}`]
    const resolved = resolveOptions(nsqdOptions, { program: 'nsqd', argv, env: {} })
    assert.ok(resolved.kind === 'options')
    assert.deepEqual(resolved.warnings, [])
    assert.deepEqual(resolved.values, { ...resolved.values, ...GIVEN, ...TUNING })
    assert.deepEqual(await warningsOf(folder, resolved.values), [])
  })

  it('compares only the options that the program gave when it last ran', async () => {
    using folder = new TempFolder('saved-options')
    await embed(folder, GIVEN)
    await embed(folder, { newTopicChannels: ['send'] })
    const more = { msgTimeoutMs: 5_000, newTopicChannels: ['audit', 'send'] }
    assert.deepEqual(await warningsOf(folder, more), [])
    await embed(folder, {})
    assert.equal(existsSync(folder.at('embedded.cfg')), false)
  })

  it('starts with a warning if the file is damaged', async () => {
    using folder = new TempFolder('saved-options')
    writeFileSync(folder.at('embedded.cfg'), '\0\0\0')
    assert.match((await warningsOf(folder, {})).join('\n'), /^cannot read .*embedded\.cfg/)
  })
})
