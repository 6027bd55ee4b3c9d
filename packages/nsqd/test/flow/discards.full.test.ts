import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryBroker } from '@tsq/broker/testing'

import { monitored } from './support.ts'

for (const hasChannel of [true, false]) {
  const name = hasChannel ? 'channel c of t' : 'topic t'

  test(`${name} reports its drops for an hour, and logs the first of each run`, (t) => {
    const { broker, pass, status } = monitored({ max_depth: 1, when_full: 'drop_oldest' })
    if (hasChannel) broker.channel('t', 'c')
    const { mock } = t.mock.method(broker.t.logger, 'info')
    pass(20, () => broker.pub('m'))
    pass(100)
    assert.match(
      status(),
      new RegExp(
        `notice MESSAGES_DISCARDED ${name} has discarded 19 messages on a, the last 100 s ago`,
      ),
    )
    assert.equal(mock.callCount(), 1)
    broker.pub('m')
    assert.match(status(), /discarded 1 message on a, the last 0 s ago/)
    assert.equal(mock.callCount(), 2)
    pass(3_600)
    assert.doesNotMatch(status(), /DISCARDED/)
  })

  test(`${name} reports expired messages`, () => {
    const { broker, pass, status } = monitored({ ttl: '1s' })
    if (hasChannel) broker.channel('t', 'c')
    broker.pub('1', '2')
    pass(120)
    assert.match(
      status(),
      new RegExp(`^notice MESSAGES_DISCARDED ${name} has discarded 2 .*ttl.*$`),
    )
  })
}

test('each cause has its own finding, and emptying a channel calls for no consumers', () => {
  const { broker, pass, status } = monitored({ max_depth: 2, when_full: 'drop_oldest' })
  const channel = broker.channel('t', 'c')
  pass(5, () => broker.pub('m'))
  channel.own.admin.empty()
  pass(20)
  assert.match(status(), /discarded 3 messages .*: they were dropped by max_depth.* add consumers/)
  assert.match(
    status(),
    /discarded 2 messages .*: an operator has emptied or moved the channel\. $/m,
  )
})

test('a cancelled message is not a discard', () => {
  const { broker, pass, status } = monitored({})
  const channel = broker.channel('t', 'c')
  broker.pub('m')
  assert.ok(channel.own.admin.cancel([1]))
  pass(20)
  assert.deepEqual([channel.stats().droppedCount, status()], [1, ''])
})

// Only the last segment is read at startup.
for (const segment of [0, -1]) {
  test(`damage in the ${segment === 0 ? 'first' : 'last'} segment names its topic, and is a notice after an hour`, async () => {
    const before = new MemoryBroker({ maxBytesPerFile: 4_096 })
    before.channel('t', 'c')
    const body = 'x'.repeat(500)
    while (before.segments().length < 3) before.pub(body)
    for (let i = 0; i < 3; i++) before.pub(body)
    await before.close()
    const { files } = before
    const file = files
      .allFiles()
      .filter((one) => one.endsWith('.log'))
      .at(segment)!
    const bytes = Buffer.from(files.readWhole(file)!)
    bytes[300]! ^= 1
    files.put(file, bytes)
    const { broker, pass, status } = monitored({}, 'a', new MemoryBroker({}, files))
    const consumer = broker.consume()
    pass(5, () => consumer.finishAll())
    assert.match(status(), /^error MESSAGES_LOST topic t has lost 1 message on a.*$/)
    pass(3_600)
    assert.match(status(), /^notice MESSAGES_LOST .*60 min ago.*$/)
  })
}
