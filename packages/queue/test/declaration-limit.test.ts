import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { DeclarationLimit } from '../src/connection/declaration-limit.ts'

test('a declaration waits until one of 16 others has ended, or has become slow', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const limit = new DeclarationLimit()
  const started: (() => void)[] = []
  for (let i = 0; i < 50; i++) void limit.run(() => new Promise<void>((end) => started.push(end)))
  const countAfter = async (action: () => void): Promise<number> => {
    action()
    await nextTurn()
    return started.length
  }
  assert.equal(started.length, 16)
  assert.equal(await countAfter(started[0]!), 17)
  assert.equal(await countAfter(() => t.mock.timers.tick(400)), 33)
  assert.equal(await countAfter(started[1]!), 33, 'a slow one has given up its place already')
})
