import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { ReadCache } from '../../src/store/read-cache.ts'
import { within } from '../../src/store/keys.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import { ObservedStore } from '../../src/store/observed.ts'
import type { Change, Entry, Range, StoreReads } from '../../src/store/store.ts'

const FEED = 'timeline timeline:ann '

/** Runs each operation immediately, but holds its result until the test releases it. */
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

  /** Releases the oldest or the newest held result. */
  async release(isFirst: boolean): Promise<void> {
    const next = isFirst ? this.#waiting.shift() : this.#waiting.pop()
    next?.()
    await new Promise(setImmediate)
  }

  async releaseAll(): Promise<void> {
    await new Promise(setImmediate)
    while (this.#waiting.length > 0) await this.release(true)
  }

  #turn(): Promise<void> {
    return new Promise((resolve) => void this.#waiting.push(resolve))
  }
}

function cacheOver(
  store: MemoryStore,
  maxChars = 100_000,
): { cache: ReadCache; observed: ObservedStore } {
  const cache = new ReadCache(store, maxChars)
  const observed = new ObservedStore(store)
  observed.addObservers(cache)
  return { cache, observed }
}

async function ended<T>(store: SlowStore, work: Promise<T>): Promise<T> {
  await store.releaseAll()
  return work
}

test('a read is cached until its key is written', async () => {
  const store = new SlowStore()
  const { cache, observed } = cacheOver(store)
  await ended(
    store,
    observed.write([
      ['activity 1', 'a'],
      [`${FEED}1 user:bob`, ''],
    ]),
  )
  const page = async (): Promise<unknown> => {
    const entries = await ended(store, cache.range(within(FEED, 25)))
    return [entries.length, await ended(store, cache.get(['activity 1', 'activity 2']))]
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

test('a write that failed but was applied later is not hidden by the cache', async () => {
  const store = new MemoryStore()
  const write = store.write.bind(store)
  const late: (() => Promise<void>)[] = []
  store.write = (changes) => {
    // The connection breaks before the database applies the write.
    late.push(() => write(changes))
    return Promise.reject(new Error('connection lost'))
  }
  const { cache, observed } = cacheOver(store)
  const page = async (): Promise<unknown> => [
    ...(await cache.get(['activity 1'])),
    (await cache.range(within(FEED, 25))).length,
  ]
  const changes: Change[] = [
    ['activity 1', 'new'],
    [`${FEED}1 a:b`, ''],
  ]
  await assert.rejects(observed.write(changes), /connection lost/)
  assert.deepEqual(await page(), [undefined, 0])
  for (const arrive of late) await arrive()
  // The retry finds nothing left to write.
  store.write = write
  await observed.write([])
  assert.deepEqual(await page(), ['new', 1])
})

test('the cache is never stale after concurrent reads and writes have completed', async () => {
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
    fc.record({ release: fc.boolean() }),
  )
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), async (steps) => {
      const store = new SlowStore()
      const { cache, observed } = cacheOver(store, 2_000)
      let writes = 0
      for (const one of steps) {
        if ('release' in one) await store.release(one.release)
        else if ('read' in one) void readAll(cache, one.read)
        else {
          const text = String(writes++)
          const changes = Object.entries(one.write).map(([name, value]): Change => [
            name,
            value ?? text,
          ])
          void observed.write(changes)
        }
      }
      await store.releaseAll()
      for (const limit of [1, 2]) {
        const [now, known] = [readAll(store, limit), readAll(cache, limit)]
        await store.releaseAll()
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
