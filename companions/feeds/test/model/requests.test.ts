// Staged scenarios of the model in requests.ts.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { runRequests, type Step } from './requests.ts'

/** Each write is a name, followed by its targets. */
function run(writes: readonly string[], writers: readonly Step['writer'][]): Promise<number[]> {
  return runRequests(
    writes.map((words, at) => {
      const [write = '', ...to] = words.split(' ')
      return { write, to, text: 'same', writer: writers[at]!, isOtherProcess: true, released: 9 }
    }),
  )
}

const SCENARIOS = [
  ['add tag:a', 'remove', 'add tag:a'],
  ['add tag:a', 'removeByForeignId', 'add tag:b'],
  ['add', 'erase', 'add'],
  ['add tag:a', 'retarget tag:b', 'add tag:a'],
  ['add tag:a', 'add tag:b', 'retarget tag:a'],
  ['add tag:a', 'removeTargets tag:a', 'addTargets tag:a'],
  ['add', 'addTargets tag:a', 'removeTargets tag:a'],
  ['add', 'addTargets tag:a', 'update'],
  ['remove', 'add tag:a', 'update'],
  ['createUser', 'deleteUser', 'getOrCreateUser'],
  ['deleteUser', 'createUser', 'deleteUsers'],
]
/** Their last write gets 503 unless it is applied in time. */
const WAITING_SCENARIOS = [
  ['change', 'add tag:a', 'erase'],
  ['createUser', 'deleteUser', 'upsertUser'],
]

for (const writes of [...SCENARIOS, ...WAITING_SCENARIOS]) {
  test(`a write that overtakes another takes effect: ${writes.join(', ')}`, async () => {
    const statuses = await run(writes, ['working', 'withheld', 'working'])
    assert.ok(statuses[2]! < 300, statuses.join())
  })
}

for (const writes of SCENARIOS) {
  test(`a write behind a slow writer succeeds: ${writes.join(', ')}`, async () => {
    const statuses = await run(writes, ['working', 'stalled', 'stalled'])
    assert.ok(statuses[2]! < 300, statuses.join())
  })
}

test('a write is not refused for the lack of one that is requeued', async () => {
  for (const writes of [
    ['createUser', 'deleteUser'],
    ['add', 'change'],
    ['add', 'retarget tag:a'],
  ]) {
    assert.deepEqual(await run(writes, ['failing', 'recovering']), [503, 503])
    assert.ok((await run(writes, ['failing', 'working']))[1]! < 300)
  }
})
