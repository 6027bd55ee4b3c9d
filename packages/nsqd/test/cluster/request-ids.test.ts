// A script that gives one `request_id` to all its requests, and repeats them.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { channelIn, settingsOf } from '@tsq/cluster'

import { consume, publish } from '../cluster-backup/support.ts'
import { type RequestOptions, send } from './operator.ts'
import { TOPIC } from './simulation/clients.ts'
import { CHANNEL, clusterWith } from './support.ts'

test('different changes with one id each apply once', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const ask = async (i: number, target: string, options?: RequestOptions) => {
    const response = send(cluster.listening[i]!, `${target}&request_id=job`, options)
    assert.equal(await cluster.timeline.wait(response), 'OK')
  }
  const entry = () => cluster.listening[0]!.coordinator.catalog.get(TOPIC)!
  await publish(cluster, [1])
  for (const verb of ['pause', 'empty', 'unpause']) await ask(0, `/channel/${verb}?channel=c`)
  await publish(cluster, [2])
  for (const verb of ['pause', 'empty']) await ask(1, `/channel/${verb}?channel=c`)
  assert.deepEqual((await consume(cluster)).ids, [2])

  // These nodes serve no routes to each other, so they cannot count what a limit would discard.
  for (const ttl of ['1h', '2h', '1h'])
    await ask(0, '/topic/settings?discard=true', { settings: { ttl } })
  assert.equal(settingsOf(entry())['ttl'], '2h')
  await ask(0, '/channel/create?channel=other')
  await ask(0, '/channel/delete?channel=other')
  assert.ok(channelIn(entry(), CHANNEL) && !channelIn(entry(), 'other'))
})
