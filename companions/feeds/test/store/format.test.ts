import assert from 'node:assert/strict'
import { test } from 'node:test'

import { silentLogger } from '@tsq/daemon'

import type { FeedId } from '../../src/feed-id.ts'
import { FORMAT_KEY, upgrade } from '../../src/store/format.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import { TestFeeds } from '../support/feeds.ts'

const ALL = { after: '', before: '~', limit: 100_000 }

test('upgrading from format 1 builds the indexes that format 2 keeps, also when repeated', async () => {
  const feeds = new TestFeeds()
  const target = 'user:ann' as FeedId
  const sources = Array.from({ length: 1_001 }, (_, at) => `timeline:${at}` as FeedId)
  await feeds.add(target, 1, [], { actor: 'ann' })
  await feeds.do({
    op: 'remove',
    feed: target,
    id: await feeds.add(target, 2, [], { actor: 'ann' }),
  })
  await feeds.do(...sources.map((source) => ({ op: 'follow', source, target, copy: 0 }) as const))
  await feeds.do({ op: 'unfollow', source: sources[7]!, target, keep: true })
  await feeds.store.write([[FORMAT_KEY, '2']])
  const current = await feeds.store.range(ALL)
  const old = new MemoryStore()
  await old.write(current.filter(([key]) => !/^(?:newest-|actor |meta )/.test(key)))
  for (const _ of [1, 2]) {
    await old.write([[FORMAT_KEY, undefined]])
    await upgrade(old, silentLogger())
    assert.deepEqual(await old.range(ALL), current)
  }
})

test('a store of a newer format is refused', async () => {
  const store = new MemoryStore()
  await store.write([[FORMAT_KEY, '3']])
  await assert.rejects(
    upgrade(store, silentLogger()),
    /has format 3, but this release reads only formats 1 to 2/,
  )
})
