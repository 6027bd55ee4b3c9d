import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { requestBatch } from '../../../src/replication/nats/batch-request.ts'

/** Each request gets the next list of responses, and then nothing until it is stopped. */
function replicas(...responses: readonly string[][]) {
  const left = [...responses]
  const requestMany = async () => {
    let stop!: () => void
    const stopped = new Promise<void>((resolve) => (stop = resolve))
    async function* respond() {
      yield* left.shift() ?? []
      await stopped
    }
    return Object.assign(respond(), { stop })
  }
  return { requestMany } as never
}

test('a read that reaches a failed replica is sent again, and one that stalls is cut short', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  let result: unknown
  let ms = 0
  void requestBatch(replicas([], [], ['a', 'b']), 'subject', '').then((got) => (result = got))
  for (const isDone = () => result !== undefined; !isDone() && ms < 10_000; ms += 10) {
    await turn()
    t.mock.timers.tick(10)
  }
  assert.deepEqual(result, ['a', 'b'])
  assert.ok(ms < 3_000, `${ms} ms`)
})
