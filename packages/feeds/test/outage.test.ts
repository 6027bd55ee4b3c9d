import assert from 'node:assert/strict'
import { test } from 'node:test'

import { connect } from 'getstream'

import { TestService } from './support/service.ts'

test('without nsqd, writes fail and reads work', async () => {
  await using service = await TestService.start()
  const feed = connect('key', 'secret', 'app', { urlOverride: { api: service.url } }).feed(
    'user',
    '1',
  )
  const activity = { actor: 'anna', verb: 'run', object: 'a' }
  await feed.addActivity(activity)
  await service.stopNsqd()
  await assert.rejects(feed.addActivity(activity), /nsqd or the store is unavailable; try again/)
  assert.equal((await feed.get()).results.length, 1)
})
