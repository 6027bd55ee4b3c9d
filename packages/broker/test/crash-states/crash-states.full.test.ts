import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { Segments } from '../../src/log/disk/segments.ts'
import { TopicFolder } from '../../src/storage/topic-folder.ts'
import { runScenario } from './scenario.ts'

const STATES = 10_000

test('the durability guarantees hold after a crash or power cut at any moment', async (t) => {
  const rewrites = t.mock.method(Segments.prototype, 'replace')
  const appends = t.mock.method(TopicFolder.prototype, 'appendToChannel')
  const paddings = t.mock.method(Segments.prototype, 'pad')
  let states = 0
  // Only about one scenario in ten pads its log, so the run goes on until one has.
  const wanted = () => (paddings.mock.callCount() > 0 ? STATES : 10 * STATES)
  for (let seed = SEED; states < wanted(); seed++) states += await runScenario(seed)
  assert.ok(rewrites.mock.callCount() > 0, 'some crashes interrupt a compaction')
  assert.ok(paddings.mock.callCount() > 0, 'some crashes interrupt a write into padding')
  assert.ok(appends.mock.callCount() > 0, 'some crashes interrupt a frame of changes')
})
