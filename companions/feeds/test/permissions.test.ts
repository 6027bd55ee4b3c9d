import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { FeedId } from '../src/feed-id.ts'
import { Groups } from '../src/groups.ts'
import { readable } from '../src/http/readable.ts'
import { PERMISSION_MODES } from '../src/permissions.ts'
import { TestFeeds } from './support/feeds.ts'

test('only the timelines of stream can be followed without reading them', () => {
  for (const mode of PERMISSION_MODES) {
    for (const name of ['user', 'timeline', 'notification', 'other']) {
      for (const read of [undefined, 'anyone', 'owner', 'server']) {
        const groups = new Groups([{ name, permissions: read ? { read } : {} }], mode)
        const feed = `${name}:ann` as FeedId
        const what = `${mode}, read=${read}: ${feed}`
        const isExposed = mode === 'stream' && name === 'timeline' && read === undefined
        const mayRead = (user: string): boolean => groups.allows(user, 'read', feed)
        assert.equal(groups.allows('ann', 'follow', feed), mayRead('ann'), what)
        assert.equal(groups.allows('bob', 'follow', feed), isExposed || mayRead('bob'), what)
      }
    }
  }
})

test('a group that sets follow gets what it asks for', () => {
  for (const mode of PERMISSION_MODES) {
    for (const follow of ['anyone', 'owner']) {
      const groups = new Groups([{ name: 'timeline', permissions: { follow } }], mode)
      assert.equal(groups.allows('bob', 'follow', 'timeline:ann' as FeedId), follow === 'anyone')
    }
  }
})

test('with strict, an id is readable by those who can find the activity in a feed', async () => {
  const feeds = new TestFeeds()
  const sources = { store: feeds.store, groups: new Groups([], 'strict') }
  const readersOf = async (id: string): Promise<string[]> => {
    const users = ['ann', 'bob', 'cat', 'dan', 'eve', 'zed']
    const found = await Promise.all(users.map((user) => readable(sources, user, [id])))
    return users.filter((_, at) => found[at]!.length > 0)
  }
  for (const source of ['a:other', 'a1:cat', 'a_b:other', 'home:dan']) {
    await feeds.follow(source, 'private:ann', 10)
  }
  const id = await feeds.add('private:ann', 1, ['timeline:bob'])
  await feeds.follow('timeline:eve', 'private:ann', 0)
  assert.deepEqual(await readersOf(id), ['ann', 'bob', 'cat', 'dan'])
  const [source, target] = ['home:dan', 'private:ann'] as [FeedId, FeedId]
  await feeds.do({ op: 'unfollow', source, target, keep: false })
  await feeds.do({ op: 'remove', feed: 'timeline:bob' as FeedId, id })
  assert.deepEqual(await readersOf(id), ['ann', 'cat'])

  const to = [...Array.from({ length: 1_000 }, (_, at) => `timeline:${at}`), 'timeline:zed']
  const activity = { id, actor: 'a', verb: 'v', object: 'o', time: '' }
  await feeds.follow('timeline:bob', 'timeline:0', 10)
  await feeds.do({ op: 'add', activity, to: to as FeedId[] })
  assert.deepEqual(await readersOf(id), ['ann', 'cat', 'zed'])
  assert.equal((await readersOf(await feeds.add('user:ann', 2))).length, 6)
})

test('with strict, users send only to the notification group that has this name', () => {
  for (const mode of PERMISSION_MODES) {
    for (const name of ['notification', 'alerts']) {
      const groups = new Groups([{ name, type: 'notification' }], mode)
      const isOpen = name === 'notification' || mode !== 'strict'
      assert.equal(
        groups.allows('bob', 'target', `${name}:ann` as FeedId),
        isOpen,
        `${mode} ${name}`,
      )
    }
  }
})
