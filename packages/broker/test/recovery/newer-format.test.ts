import assert from 'node:assert/strict'
import { test } from 'node:test'

import { encodeChecked } from '../../src/json/checked-json.ts'
import { NewerFormat } from '../../src/base/newer-format.ts'
import { FRESH_STATE } from '../../src/storage/stored-state.ts'
import { MemoryBroker } from '../support/memory-broker.ts'

const FOLDER = '/data/topics/t'

test('a topic written by a newer version prevents startup', () => {
  const broker = new MemoryBroker()
  broker.pub('m1')
  const state = { ...FRESH_STATE, version: 4, name: 't', epoch: 1 }
  broker.files.replace(`${FOLDER}/topic.json`, encodeChecked(state), true)
  assert.throws(() => broker.afterKill(), {
    name: NewerFormat.name,
    message: 'topic t was written by a newer tsq (format 4, this version supports up to 3)',
  })
})

test('settings written by a newer version prevent startup', () => {
  const broker = new MemoryBroker()
  broker.pub('m1')
  const settings = { version: 2, topic: {}, channels: {} }
  broker.files.replace(`${FOLDER}/settings.json`, encodeChecked(settings), true)
  assert.throws(() => broker.afterKill(), /settings.json of topic t was written by a newer tsq/)
})
