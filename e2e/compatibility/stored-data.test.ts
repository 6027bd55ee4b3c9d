// Data that a release stored opens whole. write-fixture.ts shows how it was written; replication's formats have their
// fixture in packages/nsqd/test/replication.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { Consumer } from '@tsq/client'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { type DaemonProcess, TempFolder, until } from '@tsq/testing'

import {
  FIXTURES,
  ORDERS,
  post,
  readFeed,
  RECORDED,
  SETTINGS,
  startFeeds,
  startNsqd,
  THIS_CHECKOUT,
  tsq,
} from './scenario.ts'

async function channelStats(nsqd: DaemonProcess, topic: string, channel: string) {
  return JSON.parse(await nsqd.get(`/stats?format=json&topic=${topic}&channel=${channel}`))
    .topics[0]?.channels[0]
}

/** Consumes everything that is due. Returns the bodies, each after its key if it has one. */
async function drain(nsqd: DaemonProcess, topic: string, channel: string) {
  const received: string[] = []
  await using consumer = new Consumer({ topic, channel, nsqd: nsqd.tcpAddress, headers: true })
  consumer.run((message) => void received.push((message.key ?? '') + message.text()))
  await until(`${topic}/${channel} is empty`, async () => {
    const stats = await channelStats(nsqd, topic, channel)
    return received.length > 0 && stats?.depth === 0 && stats.in_flight_count === 0
  })
  return received
}

async function checkFeeds(dataPath: string, store: string) {
  await using nsqd = await startNsqd(THIS_CHECKOUT, dataPath)
  await using feeds = await startFeeds(THIS_CHECKOUT, nsqd, store)
  await until(
    'the queue is processed',
    async () => (await readFeed(feeds, 'timeline/bob/')).length === 3,
  )
  for (const feed of ['user/ann/', 'timeline/bob/']) {
    assert.deepEqual(
      (await readFeed(feeds, feed)).map(({ object, likes }) => [object, likes]),
      [
        ['queued command', undefined],
        ['queued job', undefined],
        ['stored', 3],
      ],
    )
  }
  const groups = await readFeed(feeds, 'notification/bob/')
  assert.deepEqual(
    groups.map((group) => [group['activity_count'], group['is_seen'], group['is_read']]),
    [[1, true, false]],
  )
}

const CHECKS: Record<string, (folder: string) => Promise<void> | void> = {
  async log(folder) {
    tsq(THIS_CHECKOUT, ['check', folder])
    await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
    assert.deepEqual(await drain(nsqd, 'Orders', 'billing'), ORDERS.slice(20))
    const { messages } = JSON.parse(
      await nsqd.get('/peek?topic=Orders&channel=billing&state=deferred'),
    )
    assert.deepEqual(
      messages.map((message: { body_base64: string }) =>
        Buffer.from(message.body_base64, 'base64').toString(),
      ),
      [ORDERS[3], 'deferred'],
    )
    assert.equal((await channelStats(nsqd, 'Orders', 'paused')).paused, true)
    await post(nsqd, '/channel/unpause?topic=Orders&channel=paused')
    assert.deepEqual(await drain(nsqd, 'Orders', 'paused'), ORDERS)
    assert.deepEqual(await drain(nsqd, 'unread', 'first'), ['without a channel'])
  },

  async settings(folder) {
    await using nsqd = await startNsqd(THIS_CHECKOUT, folder)
    const channel = 'topic=invoices&channel=billing'
    assert.deepEqual(JSON.parse(await nsqd.get('/topic/settings?topic=invoices')).own, SETTINGS)
    assert.deepEqual(JSON.parse(await nsqd.get(`/topic/settings?${channel}`)).own, { rate: 5000 })
    await post(nsqd, `/channel/create?topic=invoices&channel=replay&from=beginning`)
    assert.deepEqual(
      await drain(nsqd, 'invoices', 'replay'),
      ORDERS.map((body) => `ann${body}`),
    )
    await post(nsqd, `/dead/return?${channel}`)
    assert.deepEqual(await drain(nsqd, 'invoices', 'billing'), [`ann${ORDERS[7]}`])
  },

  recording(folder) {
    const lines = tsq(THIS_CHECKOUT, ['recording', 'cat', path.join(folder, 'traffic.tsqrec')])
      .trim()
      .split('\n')
    assert.equal(lines.length, RECORDED.length)
    for (const [i, line] of lines.entries())
      assert.deepEqual(JSON.parse(line), { ...JSON.parse(line), ...RECORDED[i] })
  },

  'feeds-level': (folder) => checkFeeds(folder, `--data-path=${folder}`),

  async 'feeds-postgres'(folder) {
    await using postgres = await TestPostgres.start()
    execFileSync('psql', ['--quiet', `--file=${path.join(folder, 'dump.sql')}`, postgres.url])
    await checkFeeds(folder, `--postgres-url=${postgres.url}`)
  },
}

for (const release of readdirSync(FIXTURES, { withFileTypes: true }).filter((entry) =>
  entry.isDirectory(),
)) {
  for (const part of readdirSync(path.join(FIXTURES, release.name))) {
    test(
      `${part} of ${release.name} opens whole`,
      { skip: part === 'feeds-postgres' && postgresMissing() },
      async () => {
        using copy = new TempFolder('compatibility')
        cpSync(path.join(FIXTURES, release.name, part), copy.path, { recursive: true })
        await CHECKS[part]!(copy.path)
      },
    )
  }
}
