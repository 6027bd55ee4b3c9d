import assert from 'node:assert/strict'
import { test } from 'node:test'

import { silentLogger } from '@tsq/daemon'
import { connect } from 'getstream'

import { Feeds } from '../src/feeds.ts'
import { Api } from './support/api.ts'
import { TestService } from './support/service.ts'

test('without nsqd, writes fail and reads work', async () => {
  await using service = await TestService.start()
  const feed = connect('key', 'secret', 'app', { urlOverride: { api: service.url } }).feed(
    'user',
    '1',
  )
  const activity = { actor: 'anna', verb: 'run', object: 'a' }
  await feed.addActivity(activity)
  const api = new Api(service.url)
  await api.ok('POST user/', { id: 'anna', data: { age: 7 } })
  await service.stopNsqd()
  const [existing] = await Promise.all([
    api.ok('POST user/?get_or_create=true', { id: 'anna' }),
    assert.rejects(api.ok('POST user/?get_or_create=true', { id: 'bob' }), /unavailable/),
    assert.rejects(feed.addActivity(activity), /nsqd or the store is unavailable; try again/),
  ])
  assert.deepEqual(existing.data, { age: 7 })
  assert.equal((await feed.get()).results.length, 1)
  assert.equal((await api.fetch('GET /ready')).status, 503)
  assert.equal((await api.fetch('GET /ready?for=reads')).status, 200)
})

test('the log names the flag of an nsqd limit that a write exceeds', async (t) => {
  const logger = silentLogger()
  const { mock } = t.mock.method(logger, 'error')
  await using service = await TestService.start({}, logger, ['--max-msg-size=1000'])
  const activity = { actor: 'anna', verb: 'run', object: 'a', text: 'a'.repeat(1_000) }
  await assert.rejects(service.send('POST', 'feed/user/1/', activity), /UnavailableException/)
  assert.match(mock.calls.map((call) => call.arguments[0]).join(), /see nsqd's --max-msg-size/)
})

test('a write that depends on the store succeeds while one of two nsqd is down', async () => {
  await using service = await TestService.start()
  await service.stopFeeds()
  await using feeds = await Feeds.start({
    httpAddress: '127.0.0.1:0',
    nsqdTcpAddresses: [service.folder.at('down.sock'), service.nsqd.tcpAddress],
    dataPath: service.folder.path,
  })
  const user = await new Api(`http://${feeds.httpAddress}/api/`).ok('POST user/', { id: 'ann' })
  assert.equal(user.id, 'ann')
})
