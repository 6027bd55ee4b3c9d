import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TempFolder, until } from '@tsq/testing'

import { Feeds } from '../../src/feeds.ts'
import { ACTIVITY, Api } from '../support/api.ts'
import { TestService } from '../support/service.ts'

const FAN_OUT = 'topic=feeds.fanout.low&channel=write'
/** Fewer followers would get a post with its command, and not through a job. */
const FOLLOWERS = 200

/** Stops feeds while a post is still on its way to its followers. */
async function stopWithWork(service: TestService): Promise<void> {
  await service.nsqd.post(`/channel/pause?${FAN_OUT}`)
  await service.send('POST', 'feed/user/ann/', ACTIVITY)
  await service.stopFeeds()
  await service.nsqd.post(`/channel/unpause?${FAN_OUT}`)
}

test('another store stops at queued work and leaves it, unless it is told to adopt it', async () => {
  await using service = await TestService.start()
  using folder = new TempFolder('feeds-other')
  const options = {
    httpAddress: '127.0.0.1:0',
    nsqdTcpAddresses: [service.nsqd.tcpAddress],
    dataPath: folder.path,
  }
  const follows = Array.from({ length: FOLLOWERS }, (_, i) => ({
    source: `timeline:${i}`,
    target: 'user:ann',
  }))
  await service.send('POST', 'follow_many/', follows)
  await stopWithWork(service)
  // On a busy machine, the work can arrive after the start has returned.
  const reason = await Feeds.start(options).then(async (started) => {
    await using feeds = started
    await until('the stop', () => feeds.closeFailure !== undefined)
    return String(feeds.closeFailure)
  }, String)
  assert.match(reason, /writes for another store.*tsq feeds migrate/)

  await service.startFeeds()
  const api = new Api(service.url)
  await until('the fan-out', async () => (await api.read('timeline/0/')).length === 1)

  await stopWithWork(service)
  const adoptedStores = [/--adopt-store=(\w+)/.exec(reason)![1]!]
  await using adopter = await Feeds.start({ ...options, adoptedStores })
  await until('the adopted job', async () => {
    const metrics = await (await fetch(`http://${adopter.httpAddress}/metrics`)).text()
    return /jobs_total\{priority="low"\} [1-9]/.test(metrics)
  })
})
