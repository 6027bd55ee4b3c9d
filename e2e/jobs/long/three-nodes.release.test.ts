import { test } from 'node:test'

import { throughPlannedEvents } from './three-nodes.ts'

test(
  'twelve jobs of two minutes each run once through dropped connections, a rolling restart and a drain',
  { timeout: 900_000 },
  async (t) => {
    const waits = await throughPlannedEvents(120_000)
    for (const [event, ms] of Object.entries(waits)) {
      t.diagnostic(`${event}: the other queue's jobs waited for up to ${ms} ms`)
    }
  },
)
