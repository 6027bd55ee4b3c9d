import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import {
  bodiesOf,
  CHANNEL,
  DATA_PATH,
  drain,
  ManualBroker,
  TOPIC,
} from '../support/manual-broker.ts'
import { RecordingFiles } from '../support/recording-files.ts'
import { FailingFiles } from './failing-files.ts'

for (const ackAfter of ['memory', 'write'] as const) {
  for (const ending of ['a shutdown', 'a kill']) {
    test(`with --ack-after=${ackAfter}, the messages of a failed sync are written again after ${ending}`, async () => {
      const disk = { writesBeforeReplacing: false, blockBytes: 4096 }
      const files = new RecordingFiles(new ManualClock(), disk)
      files.makeFolder(DATA_PATH)
      const fault = { call: Infinity, outcome: 'full pool' as const, extent: 'all files' as const }
      const failing = new FailingFiles(files, fault)
      const first = new ManualBroker(failing.files, { ackAfter })
      first.channel(TOPIC, CHANNEL)
      first.pass(5_000)
      fault.call = failing.calls.length
      assert.equal(first.publishAndRun(TOPIC, 'unsynced'), 'acknowledged')
      first.pass(5_000)
      assert.match(first.failure()?.message ?? '', /ENOSPC/)
      if (ending === 'a shutdown') await first.close()

      const second = new ManualBroker(files, { ackAfter })
      second.pass(5_000)
      assert.equal(second.failure(), undefined)
      const left = files.afterChosenCut(
        () => 'lost',
        () => true,
      )
      assert.deepEqual(bodiesOf(drain(new ManualBroker(left), TOPIC, CHANNEL)), ['unsynced'])
    })
  }
}
