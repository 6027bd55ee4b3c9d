import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { DaemonProcess, NatsCluster, scriptOf, TempFolder, until } from '@tsq/testing'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const NSQD = scriptOf('nsqd')
const WAIT = { timeoutMs: 120_000, everyMs: 200 }

for (const [outage, count, fail] of [
  ['all NATS servers are stalled', 3, 'pause'],
  ['NATS has lost its quorum', 2, 'kill'],
] as const) {
  test(`a shard leader with waiting publishes stops cleanly while ${outage}`, async (t) => {
    const program = await prepareOrSkip(t, buildNatsServer)
    if (program === undefined) return
    await using nats = await NatsCluster.start(program)
    using folder = new TempFolder('shutdown')
    await using nsqd = new DaemonProcess([
      process.execPath,
      NSQD,
      `--data-path=${folder.path}`,
      '--tcp-address=127.0.0.1:0',
      '--http-address=127.0.0.1:0',
      `--replicate-to=${nats.urls.join()}`,
      '--replicate-assume-synced',
      '--quorum-timeout=2m',
    ])
    await nsqd.listening()
    const settings = JSON.stringify({ partitions: 2, order_by: 'json:/k' })
    const partition = () => nsqd.put('/topic/settings?topic=orders', settings)
    await until('it is partitioned', async () => (await partition()).status === 200, WAIT)
    const publish = (topic: string) => nsqd.post(`/pub?topic=${topic}`, '{"k":1}')
    await until('it takes publishes', async () => (await publish('orders')).status === 200, WAIT)
    assert.equal((await publish('plain')).status, 200)

    for (const server of nats.servers.slice(0, count)) await server[fail]()
    const waiting = ['orders', 'plain'].map((topic) => publish(topic).catch(() => undefined))
    await sleep(200)
    // After 30 s it would give up, with code 1.
    assert.deepEqual(await nsqd.end('SIGTERM'), { code: 0, signal: null }, nsqd.output)
    assert.doesNotMatch(nsqd.output, /internal error/)
    for (const response of await Promise.all(waiting)) assert.notEqual(response?.status, 200)
  })
}
