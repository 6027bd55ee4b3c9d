import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MAX_RECORDED } from '../../src/publishing/emptied-ids.ts'
import { withChannels } from '../support/memory-broker.ts'
import { add, TRACKED } from './jobs.ts'

for (const excess of [0, 2]) {
  test(`emptying ${excess} ids more than are recorded frees all, and warns of those that a kill brings back`, async () => {
    const broker = withChannels('c')
    broker.t.changeSettings({ ...TRACKED, dedupe_for: '1h' })
    const ids = Array.from({ length: MAX_RECORDED + excess }, (_, i) => `${i}`)
    for (const id of ids) add(broker, id, 'old')
    broker.run()
    broker.t.emptyChannel(broker.channel('t', 'c'))
    broker.pass(50)
    await new Promise(setImmediate)
    broker.pass(2_000)
    const warnings = broker.notes.splice(0).map((line) => /only the latest 20000 are/.test(line))
    assert.deepEqual(warnings, excess > 0 ? [true] : [])

    const killed = broker.afterKill()
    assert.deepEqual(
      ids.filter((id) => !add(killed, id, 'new')),
      ids.slice(0, excess),
    )
    assert.deepEqual(
      ids.filter((id) => !add(broker, id, 'new')),
      [],
    )
  })
}
