import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { Broker, SILENT_LOGGER } from '../../src/index.ts'
import { BROKER_DEFAULTS } from '../../src/settings/options.ts'
import { DATA_PATH, freshFiles } from '../support/manual-broker.ts'

function firstIdOn(files: ReturnType<typeof freshFiles>, topic: string, share: number): string {
  const clock = (files.clock = new ManualClock())
  const broker = new Broker(
    { ...BROKER_DEFAULTS, ackAfter: 'write', dataPath: DATA_PATH, nodeId: 7 },
    { files, clock, random: () => share, logger: SILENT_LOGGER, avoidsEarlierIds: true },
  )
  return broker.topic(topic as TopicName).own.intake.idOf(1)
}

test('a node on an empty data path does not repeat the ids of the lost one', () => {
  assert.notEqual(firstIdOn(freshFiles(), 't', 0.25), firstIdOn(freshFiles(), 't', 0.5))
})

test('a data path that has had a topic counts on from its own epoch', () => {
  const files = freshFiles()
  const [first, second] = [firstIdOn(files, 'a', 0.25), firstIdOn(files, 'b', 0.5)]
  assert.equal(parseInt(second.slice(0, 6), 16), parseInt(first.slice(0, 6), 16) + 1)
})
