import assert from 'node:assert/strict'
import { test } from 'node:test'

import { decodeMessage, FRAME_HEADER_BYTES } from '@tsq/protocol'

import { withSettings } from '../../support/memory-broker.ts'
import { GRACE_MS, holderOf, PERIOD_MS, Worker } from './worker.ts'

class Listener extends Worker {
  readonly told: string[] = []

  readonly reportDead = (frame: Buffer): void => {
    const { body, attempts } = decodeMessage(frame.subarray(FRAME_HEADER_BYTES))
    this.told.push(`${body.toString()}#${attempts}`)
  }
}

test('the next worker is told once of a job that crashes have used up', () => {
  const broker = withSettings({ max_attempts: 2 })
  broker.c.setPaused(false)
  broker.pub('poison')
  for (const number of [1, 2, 3, 4, 5]) {
    const worker = new Listener(broker.c, holderOf(number))
    broker.run()
    worker.leave()
    broker.pass(GRACE_MS + 100)
    assert.deepEqual([worker.takeRuns(), worker.told], [['poison#1'], []])
  }
  const later = [6, 7].map((number) => new Listener(broker.c, holderOf(number)))
  broker.pub('next')
  assert.deepEqual(
    later.flatMap(({ told }) => told),
    ['poison#1'],
  )
})

test('a silent worker is not told of its own job, and nobody of a failure that a worker reports', () => {
  const broker = withSettings({ max_attempts: 1 })
  const silent = new Listener(broker.c)
  broker.mpub(['failed', 'blocked'])
  const other = new Listener(broker.c, holderOf(2), { readyCount: 0 })
  silent.req(silent.takeLeased()[0]!)
  broker.pass(5 * (PERIOD_MS + 100))
  assert.deepEqual([silent.told, other.told], [[], ['blocked#1']])
})
