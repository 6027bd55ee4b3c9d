import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { Activity } from '../../src/activity/activity.ts'
import { activityId } from '../../src/activity/ids.ts'
import type { CommandBody } from '../../src/commands/command.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { followersOf } from '../../src/store/keys.ts'
import { TestFeeds } from '../support/feeds.ts'

const ANN = 'user:ann' as FeedId

function postAt(second: number): CommandBody {
  const activity = { id: activityId(second * 1_000_000, undefined) } as unknown as Activity
  return { op: 'add', feed: ANN, activity, to: [] }
}

test('followers are read once per batch of activities', async (t) => {
  const feeds = new TestFeeds()
  await feeds.follow('timeline:bob', ANN, 0)
  const { mock } = t.mock.method(feeds.store, 'range')
  await feeds.do(postAt(1), postAt(2), postAt(3))
  const reads = mock.calls.filter(({ arguments: [range] }) => range.after === followersOf(ANN))
  assert.equal(reads.length, 1)

  await feeds.follow('timeline:cat', ANN, 0)
  await feeds.do(postAt(4))
  assert.deepEqual(await feeds.read('timeline:bob'), [4, 3, 2, 1])
  assert.deepEqual(await feeds.read('timeline:cat'), [4])
})
