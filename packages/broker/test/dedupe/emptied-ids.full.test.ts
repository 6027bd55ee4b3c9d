import assert from 'node:assert/strict'
import { test } from 'node:test'

import { withChannels } from '../support/memory-broker.ts'
import { add, TRACKED } from './jobs.ts'

test('emptying frees many ids without a record for each, also after a kill', () => {
  const broker = withChannels('c')
  broker.t.changeSettings({ ...TRACKED, dedupe_for: '1h' })
  const ids = Array.from({ length: 25_000 }, (_, i) => `${i}`)
  for (const id of ids) add(broker, id, 'old')
  broker.run()
  broker.t.emptyChannel(broker.c)
  const killedAtOnce = broker.afterKill()
  broker.pass(2_000)
  assert.deepEqual(broker.notes, [])
  assert.equal(broker.t.endSequence, 1 + ids.length)
  assert.ok(broker.t.own.saver.encodedState().length < 500)
  for (const one of [killedAtOnce, broker.afterKill(), broker])
    assert.deepEqual(
      ids.filter((id) => !add(one, id, 'new')),
      [],
    )
})
