// `when_full=drop_largest`, a schedule with a key, a dead letter with a stack, and tables inside embedded.cfg.

import assert from 'node:assert/strict'
import path from 'node:path'
import { pathToFileURL } from 'node:url'

import { Consumer } from '@tsq/client'
import { until } from '@tsq/testing'
import type * as Tsq from 'tsq'

import {
  channelStats,
  createChannel,
  drain,
  getJson,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
} from '../scenario.ts'

const CHANNEL = 'topic=jobs&channel=billing'
const SETTINGS = { fair_by: 'key', max_depth: 3, when_full: 'drop_largest' }
/** The types allow only text, but JavaScript callers pass this too. */
const WEIGHTS = { 'big one': 8 }
const STACK = 'Error: no such café\n    at charge (billing.js:7:3)'

const configOf = (folder: string): string[] => [`--config=${path.join(folder, 'embedded.cfg')}`]

export async function writeTenants(release: string, folder: string): Promise<void> {
  const library = pathToFileURL(path.resolve(release, 'packages/tsq/dist/src/index.js'))
  const { openBroker } = (await import(library.href)) as typeof Tsq
  const broker = await openBroker({
    dataPath: folder,
    topics: [{ match: 'jobs', fair_by: 'key', fair_weights: WEIGHTS as never }],
  })
  await broker.close()

  await using nsqd = await startNsqd(release, folder, configOf(folder))
  await createChannel(nsqd, 'jobs', 'billing')
  await post(nsqd, '/pub?topic=jobs', 'rejected')
  {
    const options = { topic: 'jobs', channel: 'billing', nsqd: nsqd.tcpAddress, sendStacks: true }
    await using consumer = new Consumer(options)
    let isRejected = false
    consumer.run((message) => {
      message.deadLetter(Object.assign(new Error('no such café'), { stack: STACK }))
      isRejected = true
    })
    await until('the message is rejected', () => isRejected)
  }
  await setSettings(nsqd, CHANNEL, SETTINGS)
  await post(nsqd, '/pub?topic=jobs&key=ann', '1')
  await post(nsqd, '/mpub?topic=jobs&key=bob', '1\n2')
  const schedule = JSON.stringify({ body: '3', key: 'bob', cron: '0 0 29 2 *' })
  await nsqd.requestOk('PUT', '/schedule?name=keyed&topic=jobs', schedule)
  await post(nsqd, '/schedule/pause?name=keyed')
  await nsqd.stop()
}

export async function checkTenants(folder: string): Promise<void> {
  await using nsqd = await startNsqd(THIS_CHECKOUT, folder, configOf(folder))
  const { own, settings } = await getJson<Record<string, Record<string, unknown>>>(
    nsqd,
    `/topic/settings?${CHANNEL}`,
  )
  assert.deepEqual([own, settings!['fair_weights']], [SETTINGS, 'big one:8'])
  const { messages } = await getJson<{ messages: { headers: Record<string, string> }[] }>(
    nsqd,
    `/dead/list?${CHANNEL}`,
  )
  assert.deepEqual(
    messages.map(({ headers }) => headers['##dead_stack']),
    [STACK],
  )
  // The channel is full. The run's message displaces the oldest of its own key, and not the oldest of all.
  await post(nsqd, '/schedule/run?name=keyed')
  await until('one is dropped', async () => {
    return (await channelStats(nsqd, 'jobs', 'billing'))?.depth === SETTINGS.max_depth
  })
  assert.deepEqual((await drain(nsqd, 'jobs', 'billing', 3)).toSorted(), ['ann1', 'bob2', 'bob3'])
}
