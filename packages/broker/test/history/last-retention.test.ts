import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MemoryBroker } from '../support/memory-broker.ts'

const RULES = { topics: [{ match: 't', retain_for: '7d' }] }
const retainFor = ({ t }: MemoryBroker) => t.settings.view().settings['retain_for']

test('history stays when the configuration stops mentioning it, until it is unset', async () => {
  const first = new MemoryBroker(RULES)
  first.pub('one')
  const second = await first.reopen(0, { topics: [] })
  assert.equal(retainFor(second), '7d')
  assert.match(second.notes.join(), /the configuration no longer sets it/)
  second.t.changeSettings({ retain_for: null })
  assert.equal(retainFor(await second.reopen()), 0)
})

test('an explicit 0 in the configuration ends it', async () => {
  const first = new MemoryBroker(RULES)
  first.pub('one')
  assert.equal(retainFor(await first.reopen(0, { topics: [{ match: 't', retain_for: 0 }] })), 0)
})

test('history stays when settings.json is deleted, but not when the setting was removed', () => {
  const first = new MemoryBroker()
  first.t.changeSettings({ retain_for: '7d' })
  const files = first.files.clone()
  files.remove('/data/topics/t/settings.json')
  assert.equal(retainFor(new MemoryBroker({}, files)), '7d')
  first.t.changeSettings({ retain_for: null })
  assert.equal(retainFor(first.afterKill()), 0)
})
