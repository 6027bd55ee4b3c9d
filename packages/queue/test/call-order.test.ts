import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import { type CallKind, CallOrder } from '../src/call-order.ts'

/** Whether a second call starts while the first has not ended. Checks that it starts afterwards. */
async function overlaps(first: CallKind, second: CallKind, secondName = 'a'): Promise<boolean> {
  const order = new CallOrder((wait) => wait)
  let end!: () => void
  let hasStarted = false
  void order.run(first, ['a'], () => new Promise<void>((resolve) => (end = resolve)))
  const call = order.run(second, [secondName], async () => (hasStarted = true))
  await setImmediate()
  const hasOverlapped = hasStarted
  end()
  assert.equal(await call, true)
  return hasOverlapped
}

test('a call waits only for the calls on its job that it could overtake', async () => {
  const kinds = ['publish', 'request', 'read'] as const
  for (const first of kinds) {
    for (const second of kinds) {
      const mayOverlap = first === 'read' || (first === 'publish' && second === 'publish')
      assert.equal(await overlaps(first, second), mayOverlap, `${first}, then ${second}`)
      assert.equal(await overlaps(first, second, 'b'), true, `${first}, then another ${second}`)
    }
  }
})
