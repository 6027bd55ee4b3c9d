import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Stamps } from '../../src/activity/ids.ts'
import { apply } from '../../src/commands/apply.ts'
import { parseCommand } from '../../src/queue/messages.ts'
import { identify, Ownership } from '../../src/queue/ownership.ts'
import { MemoryStore } from '../../src/store/memory.ts'

async function open(store = new MemoryStore(), ...adoptedStores: string[]): Promise<Ownership> {
  return new Ownership(store, await identify(store), { topicPrefix: 'feeds', adoptedStores })
}

test('work is accepted by its store, a rebuilt one and an adopter, and stops any other', async () => {
  const [store, rebuilt] = [new MemoryStore(), new MemoryStore()]
  const own = await open(store)
  const at = new Stamps().next()
  const first = JSON.stringify({ v: 1, at, op: 'erase', id: at, ...(await own.ofNewCommand()) })
  for (const one of [store, rebuilt]) await apply(one, [parseCommand(first)])
  const later = await own.ofNewCommand()
  assert.deepEqual(later, { store: own.id })
  assert.ok((await open(store)).accepts(later))
  assert.ok((await open(undefined, own.id)).accepts(later))
  await assert.doesNotReject((await open(rebuilt)).check(own.id))

  const other = await open()
  assert.deepEqual([other.accepts({}), other.accepts(later)], [true, false])
  const refusal = new RegExp(`another store.*--adopt-store=${own.id}`)
  await Promise.all(
    [other.check(own.id), other.ofNewCommand()].map((one) => assert.rejects(one, refusal)),
  )
  assert.match((await other.violated).message, refusal)
})
