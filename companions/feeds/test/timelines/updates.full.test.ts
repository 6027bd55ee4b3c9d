import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Consumer } from '@tsq/client'
import { until } from '@tsq/testing'

import { Feeds } from '../../src/feeds.ts'
import type { Update } from '../../src/timelines/updates.ts'
import { TestService } from '../support/service.ts'

const groups = [
  { name: 'timeline', updates: 'news' },
  { name: 'quiet', type: 'flat' },
]

test('a reserved topic cannot receive updates', async () => {
  const options = { groups: [{ name: 'timeline', updates: 'feeds.activities' }] }
  await assert.rejects(Feeds.start(options), /feeds\.activities is reserved/)
})

test("a group's update topic receives additions and removals", async () => {
  await using service = await TestService.start({ groups })
  for (const source of ['timeline/anna', 'timeline/bert', 'quiet/carl']) {
    await service.send('POST', `feed/${source}/following/`, { target: 'user:dora' })
  }
  const received: Update[] = []
  await using consumer = new Consumer({
    topic: 'news',
    channel: 'app',
    nsqd: [service.nsqd.tcpAddress],
  })
  consumer.run((message) => void received.push(JSON.parse(message.text()) as Update))
  const untilReceived = (count: number): Promise<void> =>
    until(`${count} updates`, () => received.length >= count)

  const { id } = await service.send('POST', 'feed/user/dora/', {
    actor: 'dora',
    verb: 'post',
    object: '1',
  })
  await untilReceived(2)
  await service.send('DELETE', `feed/user/dora/${id}/`)
  await untilReceived(4)
  assert.deepEqual(
    received.toSorted((one, other) => (one.feed < other.feed ? -1 : 1)),
    [
      { feed: 'timeline:anna', new: [id], deleted: [] },
      { feed: 'timeline:anna', new: [], deleted: [id] },
      { feed: 'timeline:bert', new: [id], deleted: [] },
      { feed: 'timeline:bert', new: [], deleted: [id] },
    ],
  )
})
