import assert from 'node:assert/strict'
import path from 'node:path'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { goBack } from './going-back.ts'
import { rollBackLeases } from './leases.ts'
import { rollBackRecords } from './records.ts'
import { upgradeAndBack } from './upgrade.ts'

// Before a release `main.js` does it with the last one.
const older = path.resolve(import.meta.dirname, '../../..')

for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
  void test(`a data path goes from one nsqd to the next with all settings on, after ${signal}`, async () => {
    using folder = new TempFolder('upgrade')
    assert.deepEqual(await upgradeAndBack(older, folder.path, signal), { older: 'serves' })
  })
}

void test('leased messages go from a killed nsqd to the next', async () => {
  using folder = new TempFolder('leases')
  await rollBackLeases(older, folder.path, 'SIGKILL')
})

void test('finished records go from one nsqd to the next', async () => {
  using folder = new TempFolder('records')
  await rollBackRecords(older, folder.path)
})

void test("the commands of the guide's way back work", () => goBack(older, '0.4.0'))
