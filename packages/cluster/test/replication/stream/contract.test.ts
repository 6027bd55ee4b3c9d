import { test } from 'node:test'

import { MemoryCatalog } from '../../support/simulated-nats.ts'
import { checkStreamContract } from '../../support/stream-contract.ts'
import { MemoryStreams } from './memory-streams.ts'

test('the in-memory streams behave like NATS', (t) => {
  const streams = new MemoryStreams()
  const catalog = new MemoryCatalog()
  return checkStreamContract(t, {
    streams,
    catalog: {
      firstFrom: async (revision) => catalog.firstFrom(revision),
      put: async (...args) => catalog.put(...args),
    },
    async damage(streamName, { records, on, isNoticed }) {
      if (on === 'leader')
        streams.damage(streamName, { numbers: new Set(records.keys()), isNoticed })
      else
        for (const number of records.keys()) streams.byName.get(streamName)!.records.delete(number)
      return (await streams.list()).find((view) => view.streamName === streamName)!
    },
  })
})
