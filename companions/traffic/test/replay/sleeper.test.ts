import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ThreadSleeper, TimerSleeper } from '../../src/replay/sleeper.ts'

for (const make of [TimerSleeper, ThreadSleeper]) {
  test(`${make.name} resolves early only when it is aborted`, async () => {
    const sleeper = new make()
    const stop = new AbortController()
    const startMs = performance.now()
    for (let i = 1; i <= 100; i++) {
      const dueMs = startMs + 1.3 * i
      await sleeper.until(dueMs, stop.signal)
      assert.ok(performance.now() >= dueMs - sleeper.minMs)
    }
    const long = sleeper.until(performance.now() + 3_600_000, stop.signal)
    stop.abort()
    await long
    await sleeper.close()
  })
}
