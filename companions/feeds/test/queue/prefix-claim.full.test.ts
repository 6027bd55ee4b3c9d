import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { Feeds } from '../../src/feeds.ts'
import { TestService } from '../support/service.ts'

test('a second process with the same topics does not start, until the first one is gone', async () => {
  await using service = await TestService.start()
  using folder = new TempFolder('feeds-second')
  const options = {
    httpAddress: '127.0.0.1:0',
    nsqdTcpAddresses: [service.nsqd.tcpAddress],
    dataPath: folder.path,
  }
  await assert.rejects(
    Feeds.start(options),
    new RegExp(`feeds\\.\\*: process ${process.pid} on .* --topic-prefix`),
  )
  await using other = await Feeds.start({ ...options, topicPrefix: 'other' })
  assert.match(other.httpAddress, /:\d/)
  await other.close()
  await service.stopFeeds()
  await using next = await Feeds.start(options)
  assert.match(next.httpAddress, /:\d/)
})
