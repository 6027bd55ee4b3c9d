// A release with filters must apply the newer one's. One without them may deliver too much, but must lose nothing.

import assert from 'node:assert/strict'

import { Admin } from '@tsq/admin/api'
import { Consumer } from '@tsq/client'
import { type DaemonProcess, TempFolder, until } from '@tsq/testing'

import { billingOf } from '../compatibility/parts/http-consumer.ts'
import {
  channelStats,
  createChannel,
  post,
  setSettings,
  startNsqd,
  THIS_CHECKOUT,
} from '../compatibility/scenario.ts'

/** `ordered` and `plain` are consumed by the older release, and `kept` after the next upgrade. */
const TOPICS = ['plain', 'ordered', 'kept']

function events(type: string, from: number, count: number): string[] {
  return Array.from({ length: count }, (_, i) => JSON.stringify({ type, n: from + i }))
}

async function drain(nsqd: DaemonProcess, topic: string, channel: string): Promise<string[]> {
  const received: string[] = []
  await using consumer = new Consumer({ topic, channel, nsqd: nsqd.tcpAddress, maxInFlight: 500 })
  consumer.run((message) => void received.push(message.text()))
  await until(`${topic}/${channel} is empty`, async () => {
    const stats = await channelStats(nsqd, topic, channel)
    return stats?.depth === 0 && stats.in_flight_count === 0
  })
  return received
}

/** The older node would refuse a filter, so the newer one must not get it either. */
async function declareBeside(older: DaemonProcess): Promise<void> {
  using folder = new TempFolder('beside')
  await using newer = await startNsqd(THIS_CHECKOUT, folder.path)
  using admin = new Admin({ nsqd: [older.httpAddress, newer.httpAddress] })
  for (const from of [undefined, '1h']) {
    const declared = admin.declare('kept', 'new', { from, settings: { filter: 'name in a' } })
    await assert.rejects(declared, { code: 'NOT_SUPPORTED' })
  }
  await assert.rejects(admin.channelSettings('kept', 'new'), { code: 'CHANNEL_NOT_FOUND' })
}

export async function goBackWithFilters(older: string): Promise<void> {
  using folder = new TempFolder('going-back')
  const before = events('paid', 0, 2_000)
  const [paid, other] = [events('paid', 2_000, 3), events('other', 2_003, 3)]

  await using newer = await startNsqd(THIS_CHECKOUT, folder.path)
  for (const topic of TOPICS) {
    await createChannel(newer, topic, 'billing')
    const order = topic === 'ordered' ? 'json:/n' : 'off'
    await setSettings(newer, billingOf(topic), { filter: 'json:/type in paid', order_by: order })
    await post(newer, `/mpub?topic=${topic}`, before.join('\n{"type":"other"}\n'))
  }
  await newer.stop()

  await using nsqd = await startNsqd(older, folder.path)
  const response = await fetch(`http://${nsqd.httpAddress}/info`)
  const { features } = (await response.json()) as { features: string[] }
  const hasFilters = features.includes('filter')
  for (const topic of TOPICS)
    await post(nsqd, `/mpub?topic=${topic}`, [...paid, ...other].join('\n'))
  for (const topic of ['plain', 'ordered']) {
    const delivered = await drain(nsqd, topic, 'billing')
    assert.deepEqual(
      delivered.toSorted(),
      [...before, ...paid, ...(hasFilters ? [] : other)].toSorted(),
    )
  }
  if (!hasFilters) await declareBeside(nsqd)
  // This rewrites the file that has the filter.
  await setSettings(nsqd, billingOf('kept'), { max_attempts: 3 })
  await nsqd.stop()

  await using again = await startNsqd(THIS_CHECKOUT, folder.path)
  assert.deepEqual(
    (await drain(again, 'kept', 'billing')).toSorted(),
    [...before, ...paid].toSorted(),
  )
}
