import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withChannels } from '../support/memory-broker.ts'

function noSpace(): never {
  throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' })
}

test('a shutdown completes the deletion of a channel that a full disk interrupted', async (t) => {
  const broker = withChannels('c', 'other')
  broker.pub('m')
  broker.advance(2_000)
  t.mock.method(broker.files, 'replace', noSpace)
  broker.t.deleteChannel(broker.c.name)
  t.mock.restoreAll()
  const next = await broker.reopen()
  assert.deepEqual([...next.t.channels.keys()], ['other'])
})

test('a shutdown completes the deletion of a topic that a full disk interrupted', async (t) => {
  const broker = withChannels('c')
  broker.pub('m')
  t.mock.method(broker.files, 'rename', noSpace)
  broker.delete(broker.t.name)
  t.mock.restoreAll()
  const next = await broker.reopen()
  assert.equal(next.find('t'), undefined)
})
