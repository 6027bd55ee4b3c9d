import assert from 'node:assert/strict'
import { test } from 'node:test'

import { changingSettings } from '@tsq/admin/changes'

import { Admin, openBroker } from '../../src/index.ts'

test('a change of settings says so if it has created its topic', async () => {
  await using broker = await openBroker({ inMemory: true })
  using admin = new Admin({ nsqd: broker })
  const summaryOf = async (ttl: string) =>
    (await changingSettings(admin, { topic: 'exprots' }, { ttl }).apply()).outcome.summary
  assert.match(await summaryOf('1h'), /exprots, which did not exist and has been created\.$/)
  assert.match(await summaryOf('2h'), /exprots\.$/)
})
