import assert from 'node:assert/strict'
import { mock, test } from 'node:test'

import { createLogger } from '@tsq/daemon'

import { Outage } from '../../src/queue/outage.ts'

test('an outage logs two lines, however many messages fail', () => {
  mock.timers.enable({ apis: ['setTimeout'] })
  const lines: string[] = []
  const destination = { write: (line: string) => void lines.push(line) }
  const outage = new Outage(createLogger({ destination }), 5_000)
  for (let count = 0; count < 1_000; count++) outage.failed(new Error('disk full'))
  assert.equal(lines.length, 1)
  assert.match(lines[0]!, /are requeued.*disk full/)
  mock.timers.tick(4_000)
  outage.failed(new Error('disk full'))
  mock.timers.tick(4_000)
  assert.equal(lines.length, 1)
  mock.timers.tick(1_000)
  assert.equal(lines.length, 2)
  assert.match(lines[1]!, /1001 messages were requeued/)
  mock.timers.reset()
})
