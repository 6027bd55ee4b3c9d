import { test } from 'node:test'

import { Network } from '@tsq/testing/cluster'

import { cutTheNetwork } from './network-cut.ts'

// The long form: node e2e/dist/cluster/main.js cut --seconds 60
void test('a cluster keeps working during a network partition, and recovers by itself', async (t) => {
  const made = Network.create()
  if (typeof made === 'string') {
    t.skip(made)
    return
  }
  using network = made
  const note = (text: string): void => t.diagnostic(text)
  await cutTheNetwork({
    network,
    cutMs: 7_000,
    perSecond: 40,
    waitsForKeepAlive: false,
    note,
  })
})
