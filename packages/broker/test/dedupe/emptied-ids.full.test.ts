import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MAX_RECORDED } from '../../src/publishing/emptied-ids.ts'
import { withChannels } from '../support/memory-broker.ts'
import { add, TRACKED } from './jobs.ts'

test('emptying more ids than the log records frees all, also after a kill', () => {
  const broker = withChannels('c')
  broker.t.changeSettings({ ...TRACKED, dedupe_for: '1h' })
  const ids = Array.from({ length: MAX_RECORDED + 5_000 }, (_, i) => `${i}`)
  for (const id of ids) add(broker, id, 'old')
  broker.run()
  broker.t.emptyChannel(broker.c)
  const killedAtOnce = broker.afterKill()
  broker.pass(2_000)
  assert.deepEqual(broker.notes, [])
  assert.equal(broker.t.endSequence, 1 + ids.length + MAX_RECORDED)
  assert.ok(broker.t.own.saver.encodedState().length < 500)
  for (const one of [killedAtOnce, broker.afterKill(), broker])
    assert.deepEqual(
      ids.filter((id) => !add(one, id, 'new')),
      [],
    )
})
