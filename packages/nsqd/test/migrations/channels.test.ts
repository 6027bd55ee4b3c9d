import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { REQUIRED } from '@tsq/admin/queue-settings'
import { DECLARED, decodeDeclared, type StoredChannel, withoutAssumedScope } from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'

import type { Values } from '../../src/declare/merge.ts'
import { versionOf } from '../../src/declare/versions.ts'
import { migrateChannel } from '../../src/migrations/index.ts'
import { adminOf } from '../jobs/support.ts'
import { runNsqd, temporaryFolder } from '../support/nsqd.ts'
import { declared, QUEUE_TOPIC, queueChannel } from './former.ts'

const T = 't' as TopicName
const C = 'c' as ChannelName

/** Also asserts that a second run changes nothing. */
function migrated(own: Values, others: Partial<StoredChannel> = {}): Values {
  const stored = { name: C, own, ofTopic: QUEUE_TOPIC, configured: {}, ...others }
  const result = { ...own, ...migrateChannel(stored) }
  assert.deepEqual(migrateChannel({ ...stored, own: result }), {})
  return result
}

test('a queue without a scope keeps its rate per node, wherever that rate is set', () => {
  const scopes = [
    migrated(queueChannel({ rate: 5 })),
    migrated({ ...queueChannel(), rate: 5 }),
    migrated({ ...queueChannel({ rate: 5 }), rate: 0 }),
    migrated(queueChannel(), { ofTopic: { ...QUEUE_TOPIC, rate: 5 } }),
    migrated(queueChannel(), { configured: { rate: '10/h' } }),
    migrated(declared({ rate: 5 })),
  ].map((own) => [own['rate_scope'], decodeDeclared(own[DECLARED])['rate_scope']].join())
  assert.deepEqual([...new Set(scopes)], ['node,node'])
})

test('a queue without a rate gets the default scope, and other channels stay as they are', () => {
  assert.equal(migrated(queueChannel())['rate_scope'], 'cluster')
  for (const [own, others] of [
    [{ rate: 5 }],
    [declared({ max_attempts: 5 })],
    [declared({ rate: 5 }), { ofTopic: {} }],
    [{ ...queueChannel({ rate: 5 }), rate_scope: 'cluster' }],
    [queueChannel({ rate: 5 }, { rate_scope: 'cluster' })],
    [queueChannel({ rate: 5 }), { name: 'c#ephemeral' as ChannelName }],
  ] as const)
    assert.deepEqual(migrated(own, others), own)
})

test('a scope that was assumed is told from one that was chosen', () => {
  const assumed = migrated(queueChannel({ rate: 5 }))
  const chosen = [
    queueChannel({ rate: 5, rate_scope: 'node' }),
    { ...assumed, rate_scope: 'cluster' },
  ]
  const scopes = [assumed, ...chosen].map((own) => withoutAssumedScope(own)['rate_scope'])
  assert.deepEqual(scopes, [undefined, 'node', 'cluster'])
})

test('one version for a whole declaration counts for the values that were declared by then', () => {
  const own = migrated(queueChannel({ retry: 'off' }, { version: 7, 'schedule:a': 'x' }))
  const names = ['retry', 'max_delay', 'schedules', 'rate', 'rate_scope']
  const versions = names.map((name) => versionOf(decodeDeclared(own[DECLARED]), name))
  assert.deepEqual(versions, [7, 7, 7, 0, 0])
})

test('a start converts and saves the settings, and later declarations respect the result', async (t) => {
  const dataPath = await temporaryFolder(t)
  const before = await runNsqd(t, { dataPath })
  const topic = before.broker.topic(T)
  topic.channel(C)
  topic.changeSettings(QUEUE_TOPIC)
  topic.changeSettings(queueChannel({ rate: 5 }, { version: 7 }), C)
  await before.close()

  const admin = adminOf(t, [await runNsqd(t, { dataPath })])
  const file = readdirSync(dataPath, { recursive: true, encoding: 'utf8' }).find(
    (name) => path.basename(name) === 'settings.json',
  )
  assert.match(readFileSync(path.join(dataPath, file!), 'utf8'), /"rate_scope": ?"node"/)
  const declare = async (version: number) => {
    const { settings } = await admin.declare(T, C, { version, settings: { rate: 9, ...REQUIRED } })
    return [settings['rate'], settings['rate_scope']]
  }
  assert.deepEqual(await declare(6), ['5', 'node'])
  assert.deepEqual(await declare(8), ['9', 'node'])
})

test("a copy of another node's settings is converted, and a scope without a rate is no difference", async (t) => {
  const { settings } = (await runNsqd(t)).broker.topic(T)
  settings.change(QUEUE_TOPIC)
  settings.change(queueChannel(), C)
  const { fingerprint } = settings
  settings.takeCopy(settings.copy())
  assert.deepEqual(
    [settings.forChannel(C).rateScope, settings.fingerprint],
    ['cluster', fingerprint],
  )
})
