import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { KeptReads } from '../../src/store/kept.ts'
import { within } from '../../src/store/keys.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import { ObservedStore } from '../../src/store/observed.ts'
import type { Change, Entry, Range, StoreReads } from '../../src/store/store.ts'

const FEED = 'timeline timeline:ann '

/** Answers when it is told to, with what it had when it was asked, or has then. */
class SlowStore extends MemoryStore {
  reads = 0
  readonly #waiting: (() => void)[] = []

  override async get(keys: readonly string[]): Promise<(string | undefined)[]> {
    this.reads++
    const found = await super.get(keys)
    await this.#turn()
    return found
  }

  override async range(range: Range): Promise<Entry[]> {
    this.reads++
    const found = await super.range(range)
    await this.#turn()
    return found
  }

  override async write(changes: readonly Change[]): Promise<void> {
    await super.write(changes)
    await this.#turn()
  }

  /** Whoever waits longest, or shortest, goes on. */
  async goOn(isFirst: boolean): Promise<void> {
    const next = isFirst ? this.#waiting.shift() : this.#waiting.pop()
    next?.()
    await new Promise(setImmediate)
  }

  async goOnToEnd(): Promise<void> {
    await new Promise(setImmediate)
    while (this.#waiting.length > 0) await this.goOn(true)
  }

  #turn(): Promise<void> {
    return new Promise((resolve) => void this.#waiting.push(resolve))
  }
}

function keptOver(
  store: MemoryStore,
  mostChars = 100_000,
): { kept: KeptReads; observed: ObservedStore } {
  const kept = new KeptReads(store, mostChars)
  const observed = new ObservedStore(store)
  observed.tell(kept)
  return { kept, observed }
}

async function ended<T>(store: SlowStore, work: Promise<T>): Promise<T> {
  await store.goOnToEnd()
  return work
}

test('what was read is read once, until it is written', async () => {
  const store = new SlowStore()
  const { kept, observed } = keptOver(store)
  await ended(
    store,
    observed.write([
      ['activity 1', 'a'],
      [`${FEED}1 user:bob`, ''],
    ]),
  )
  const page = async (): Promise<unknown> => {
    const entries = await ended(store, kept.range(within(FEED, 25)))
    return [entries.length, await ended(store, kept.get(['activity 1', 'activity 2']))]
  }
  assert.deepEqual(await page(), [1, ['a', undefined]])
  assert.equal(store.reads, 2)
  assert.deepEqual(await page(), [1, ['a', undefined]])
  assert.equal(store.reads, 3, 'what is not there is looked for again')
  await ended(
    store,
    observed.write([
      ['activity 1', 'b'],
      ['activity 2', 'c'],
      [`${FEED}2 user:bob`, ''],
    ]),
  )
  assert.deepEqual(await page(), [2, ['b', 'c']])
})

test('what a write did though it failed is read', async () => {
  const store = new MemoryStore()
  const write = store.write.bind(store)
  const late: (() => Promise<void>)[] = []
  store.write = (changes) => {
    // The connection breaks before the database has done it.
    late.push(() => write(changes))
    return Promise.reject(new Error('connection lost'))
  }
  const { kept, observed } = keptOver(store)
  const page = async (): Promise<unknown> => [
    ...(await kept.get(['activity 1'])),
    (await kept.range(within(FEED, 25))).length,
  ]
  const changes: Change[] = [
    ['activity 1', 'new'],
    [`${FEED}1 a:b`, ''],
  ]
  await assert.rejects(observed.write(changes), /connection lost/)
  assert.deepEqual(await page(), [undefined, 0])
  for (const arrive of late) await arrive()
  // Whoever tries again finds that there is nothing left to do.
  store.write = write
  await observed.write([])
  assert.deepEqual(await page(), ['new', 1])
})

test('nothing old is read once its writer knows that it is', async () => {
  const key = fc.constantFrom(
    'activity 1',
    'activity 2',
    'marks a:b',
    `${FEED}1 a:b`,
    `${FEED}2 a:b`,
  )
  const step = fc.oneof(
    fc.record({ write: fc.dictionary(key, fc.option(fc.constant(''), { nil: undefined })) }),
    fc.record({ read: fc.constantFrom(1, 2) }),
    fc.record({ goOn: fc.boolean() }),
  )
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 60 }), async (steps) => {
      const store = new SlowStore()
      const { kept, observed } = keptOver(store, 2_000)
      let writes = 0
      for (const one of steps) {
        if ('goOn' in one) await store.goOn(one.goOn)
        else if ('read' in one) void readAll(kept, one.read)
        else {
          const text = String(writes++)
          const changes = Object.entries(one.write).map(([name, value]): Change => [
            name,
            value ?? text,
          ])
          void observed.write(changes)
        }
      }
      await store.goOnToEnd()
      for (const limit of [1, 2]) {
        const [now, known] = [readAll(store, limit), readAll(kept, limit)]
        await store.goOnToEnd()
        assert.deepEqual(await known, await now)
      }
    }),
    { numRuns: 1_000 },
  )
})

function readAll(store: StoreReads, limit: number): Promise<unknown> {
  return Promise.all([
    store.get(['activity 1', 'marks a:b', 'activity 2']),
    store.range({ ...within(FEED, limit), isBackward: true }),
  ])
}
