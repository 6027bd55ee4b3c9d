import { test } from 'node:test'

import { throughPlannedEvents } from './one-node.ts'

test('long jobs run once through restarts and dropped connections', async () => {
  await throughPlannedEvents(500)
})
