import assert from 'node:assert/strict'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { test, type TestContext } from 'node:test'

import { advertisedAddress } from '../src/advertised-address.ts'

/** The route to 127.0.0.1 is real, so that address stands in for the cluster's network. */
function setAddresses(t: TestContext, ...addresses: string[]): void {
  const eth0 = addresses.map((address) => ({ address, family: 'IPv4', internal: false }))
  t.mock.method(os, 'networkInterfaces', () => ({ eth0 }))
  syncBuiltinESMExports()
  t.after(() => {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
}

void test('of several addresses, a node advertises the one that reaches its seeds', async (t) => {
  setAddresses(t, '172.17.0.1', '127.0.0.1')
  assert.equal(await advertisedAddress('0.0.0.0', 'mq1', ['127.0.0.1:7946']), '127.0.0.1')
  assert.equal(await advertisedAddress('0.0.0.0', 'mq1', ['localhost']), '127.0.0.1')
})

void test('a seed that is reached over loopback decides nothing', async (t) => {
  setAddresses(t, '172.17.0.1', '10.0.0.5')
  assert.equal(await advertisedAddress('0.0.0.0', 'mq1', ['127.0.0.1:7946']), undefined)
})

void test("a machine's only address need not be private", async (t) => {
  setAddresses(t, '203.0.113.5')
  assert.equal(await advertisedAddress('0.0.0.0', 'mq1', ['127.0.0.1:7946']), '203.0.113.5')
})

void test('an address that the operator gave takes precedence', async (t) => {
  setAddresses(t, '172.17.0.1', '127.0.0.1')
  assert.equal(await advertisedAddress('0.0.0.0', '10.0.0.9', ['127.0.0.1:7946']), '10.0.0.9')
  assert.equal(await advertisedAddress('10.0.0.5', 'mq1', ['127.0.0.1:7946']), undefined)
})
