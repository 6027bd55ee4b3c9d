import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Consumer } from '@tsq/client'
import { until } from '@tsq/testing'

import { Feeds } from '../src/feeds.ts'
import type { Update } from '../src/timelines/updates.ts'
import { TestService } from './support/service.ts'

const groups = [
  { name: 'timeline', updates: 'news' },
  { name: 'quiet', type: 'flat' },
]

test('updates can not go to the topics of feeds themselves', async () => {
  const options = { groups: [{ name: 'timeline', updates: 'feeds.activities' }] }
  await assert.rejects(Feeds.start(options), /feeds\.activities is reserved/)
})

test('a topic hears what comes to the feeds of a group and leaves them', async () => {
  await using service = await TestService.start({ groups })
  for (const source of ['timeline/anna', 'timeline/bert', 'quiet/carl']) {
    await service.send('POST', `feed/${source}/following/`, { target: 'user:dora' })
  }
  const heard: Update[] = []
  await using consumer = new Consumer({
    topic: 'news',
    channel: 'app',
    nsqd: [service.nsqd.tcpAddress],
  })
  consumer.run((message) => void heard.push(JSON.parse(message.text()) as Update))
  const hears = (count: number): Promise<void> =>
    until(`${count} updates`, () => heard.length >= count)

  const { id } = await service.send('POST', 'feed/user/dora/', {
    actor: 'dora',
    verb: 'post',
    object: '1',
  })
  await hears(2)
  await service.send('DELETE', `feed/user/dora/${id}/`)
  await hears(4)
  assert.deepEqual(
    heard.toSorted((one, other) => (one.feed < other.feed ? -1 : 1)),
    [
      { feed: 'timeline:anna', new: [id], deleted: [] },
      { feed: 'timeline:anna', new: [], deleted: [id] },
      { feed: 'timeline:bert', new: [id], deleted: [] },
      { feed: 'timeline:bert', new: [], deleted: [id] },
    ],
  )
})
