import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { test } from 'node:test'

import { Api } from '../src/http/api.ts'
import { localCluster, localClusterToInspect } from '../src/local-cluster.ts'

test('a local server that hangs stops a command, but is what a diagnosis asks', async (t) => {
  const silent = createServer((socket) => socket.resume().on('error', () => undefined))
  await once(silent.listen(0, '127.0.0.1'), 'listening')
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`
  const api = new Api({ requestTimeoutMs: 500 })
  t.after(() => {
    api.close()
    silent.close()
  })
  const addresses = { lookupd: address, nsqd: '127.0.0.1:1' }
  await assert.rejects(localCluster(api, addresses), { code: 'NO_CLUSTER' })
  assert.deepEqual(await localClusterToInspect(api, addresses), { lookupds: [address], nsqds: [] })
  const withoutLookupd = { lookupd: '127.0.0.1:1', nsqd: address }
  assert.deepEqual(await localClusterToInspect(api, withoutLookupd), {
    lookupds: [],
    nsqds: [address],
  })
})
