import assert from 'node:assert/strict'
import { test } from 'node:test'

import { silentLogger } from '@tsq/daemon'

import { Stamps } from '../../src/activity/ids.ts'
import type { Loss, Notice, Term } from '../../src/cluster/coordinator.ts'
import { ElectedWriter, MAX_SILENT_POLLS } from '../../src/cluster/elected-writer.ts'
import { ReadCache } from '../../src/store/read-cache.ts'
import { within } from '../../src/store/keys.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import type { SharedStore, Swap } from '../../src/store/shared-store.ts'

/** One process on an in-memory database. The test triggers its polls. */
class Node {
  readonly terms: Term[] = []
  readonly notices: Notice[] = []
  readonly losses: Loss[] = []
  readonly stamps: Stamps
  changeServer!: () => void
  isEligible = true
  /** If set, the next swap fails for the caller while it is still in flight. */
  delayed: ((run: () => Promise<boolean>) => void) | undefined
  coordinator!: ElectedWriter
  cache!: ReadCache

  constructor(nowMs: () => number) {
    this.stamps = new Stamps(nowMs)
  }

  async poll(count = 1): Promise<void> {
    for (let left = count; left > 0; left--) await this.coordinator.poll()
  }

  async read(key: string): Promise<string | undefined> {
    await this.coordinator.catchUp()
    return (await this.cache.get([key]))[0]
  }
}

class Database {
  readonly data = new MemoryStore()
  readonly present = new Set<number>()
  #count = 0

  async join(topicPrefix = 'feeds', nowMs = Date.now): Promise<Node> {
    const node = new Node(nowMs)
    const store = this.#connect(node)
    node.coordinator = await ElectedWriter.open(store, {
      topicPrefix,
      hasRealtime: false,
      logger: silentLogger(),
      pollMs: 0,
    })
    node.cache = new ReadCache(store, 100_000)
    node.coordinator.addObservers(node.cache)
    await node.coordinator.campaign({
      stamps: node.stamps,
      isEligible: () => node.isEligible,
      elected: (term) => node.terms.push(term),
      notified: (notice) => node.notices.push(notice),
      awaitsNotices: () => false,
      lost: (loss) => node.losses.push(loss),
    })
    return node
  }

  /** Returns a function that puts the data back as it is now. */
  async snapshot(): Promise<() => Promise<void>> {
    const all = () => this.data.range({ after: '', before: '~', limit: 1_000 })
    const saved = await all()
    return async () =>
      this.data.write([...(await all()).map(([key]) => [key, undefined] as const), ...saved])
  }

  #connect(node: Node): SharedStore {
    const { data, present } = this
    present.add(++this.#count)
    const swap = async ({ key, expected, next, changes }: Swap): Promise<boolean> => {
      if ((await data.get([key]))[0] !== expected) return false
      await data.write([...changes, [key, next]])
      return true
    }
    return {
      processId: this.#count,
      get: (keys) => data.get(keys),
      range: (range) => data.range(range),
      write: (changes) => data.write(changes),
      close: async () => {},
      [Symbol.asyncDispose]: async () => {},
      canWake: true,
      onWake: () => {},
      onServerChange: (listener) => (node.changeServer = listener),
      isPresent: async (id) => present.has(id),
      putIfAbsent: async (key, value) => {
        const [found = value] = await data.get([key])
        await data.write([[key, found]])
        return found
      },
      swap: async (given) => {
        const { delayed } = node
        if (delayed === undefined) return swap(given)
        node.delayed = undefined
        delayed(() => swap(given))
        throw new Error('timeout')
      },
    }
  }
}

async function pair(): Promise<[Database, Node, Node]> {
  const database = new Database()
  return [database, await database.join(), await database.join()]
}

test('a writer that sends heartbeats stays, and one that stalls is replaced and fenced', async () => {
  const [, first, second] = await pair()
  for (let round = 0; round < 3 * MAX_SILENT_POLLS; round++)
    await Promise.all([first.poll(), second.poll()])
  assert.deepEqual(
    [first.terms.length, second.terms.length, second.coordinator.problem],
    [1, 0, undefined],
  )
  await second.poll(MAX_SILENT_POLLS + 1)
  await second.terms[0]!.store.write([['user a', 'second']])
  await assert.rejects(first.terms[0]!.store.write([['user a', 'first']]), /taken over/)
  await first.terms[0]!.ended
  assert.deepEqual([first.coordinator.isWriter, await first.read('user a')], [false, 'second'])
})

test('a writer that is gone, stops or loses nsqd is replaced at the next poll', async () => {
  const endings: ((database: Database, writer: Node) => unknown)[] = [
    (database) => database.present.delete(1),
    (_, writer) => writer.coordinator.close(),
    (_, writer) => Object.assign(writer, { isEligible: false }).poll(MAX_SILENT_POLLS),
  ]
  for (const end of endings) {
    const [database, first, second] = await pair()
    await end(database, first)
    await second.poll()
    assert.equal(second.coordinator.isWriter, true)
  }
})

test('a write that timed out cannot land in a later term, nor can the rest of its batch', async () => {
  const [, first] = await pair()
  let late: (() => Promise<boolean>) | undefined
  first.delayed = (run) => (late = run)
  await assert.rejects(first.terms[0]!.store.write([['user a', 'late']]), /timeout/)
  await first.poll()
  await first.terms[1]!.store.write([['user a', 'current']])
  assert.equal(await late!(), false)
  await assert.rejects(first.terms[0]!.store.write([['user a', 'stale']]), /no longer the writer/)
  assert.equal(await first.read('user a'), 'current')
})

test('a write that timed out but landed reaches the caches', async () => {
  const [, first] = await pair()
  await first.terms[0]!.store.write([['user a', 'old']])
  assert.equal(await first.read('user a'), 'old')
  first.delayed = (run) => void run()
  await assert.rejects(first.terms[0]!.store.write([['user a', 'landed']]), /timeout/)
  await first.poll()
  assert.equal(await first.read('user a'), 'landed')
})

test('a cache never hides a write, even when the log was pruned meanwhile', async () => {
  const [database, first, second] = await pair()
  const { store } = first.terms[0]!
  for (const value of ['1', '2']) {
    await store.write([['user a', value]])
    assert.equal(await second.read('user a'), value)
  }
  await store.write([['user a', '3']])
  await store.write([['user b', '1']])
  await first.poll(40)
  assert.equal((await database.data.range(within('log ', 10))).length, 1)
  assert.equal(await second.read('user a'), '3')
})

test('another process learns of its applied commands, and its stamps follow those of a faster clock', async () => {
  const database = new Database()
  const [first, second] = [
    await database.join(),
    await database.join('feeds', () => Date.now() - 10_000),
  ]
  const notice = { applied: [second.stamps.next()], changes: [] }
  const earlier = first.stamps.next()
  await first.terms[0]!.announce(notice)
  await second.coordinator.catchUp()
  assert.deepEqual(second.notices, [notice])
  assert.ok(second.stamps.next() > earlier)
})

test('a process with another topic prefix is refused, and none is ready without a writer', async () => {
  const [database, first, second] = await pair()
  await assert.rejects(database.join('other'), /with --topic-prefix=feeds/)
  second.isEligible = false
  await first.coordinator.close()
  await second.poll()
  assert.match(second.coordinator.problem!, /no process is writing/)
})

test('a change of server ends the term, and is no loss if the new one has every write', async () => {
  const [, first, second] = await pair()
  await first.terms[0]!.store.write([['user a', 'kept']])
  await second.poll()
  for (const node of [first, second]) node.changeServer()
  await assert.rejects(first.terms[0]!.store.write([['user a', 'stale']]), /no longer the writer/)
  await first.poll()
  assert.deepEqual([await second.read('user a'), first.losses, second.losses], ['kept', [], []])
  assert.equal(first.terms.length, 2)
})

test('lost writes are counted once, even after another writer has reused their positions', async () => {
  for (const kept of [0, 2]) {
    for (const reused of [0, 1, 3, 150]) {
      const [database, first, second] = await pair()
      const write = async (node: Node, count: number, key: string) => {
        for (let i = 0; i < count; i++) await node.terms[0]!.store.write([[key, String(i)]])
      }
      await write(first, kept, 'user kept')
      const restore = await database.snapshot()
      await write(first, 3, 'user lost')
      assert.equal(await first.read('user lost'), '2')
      await restore()
      database.present.delete(1)
      await second.poll()
      await write(second, reused, 'user new')
      first.changeServer()
      assert.equal(await first.read('user lost'), undefined)
      await first.poll(2)
      assert.deepEqual(
        first.losses.map(({ writes, sinceMs }) => [writes, sinceMs !== undefined]),
        [[3, kept > 0]],
      )
    }
  }
})

test('a restore on the same server is a loss too', async () => {
  const [database, first] = await pair()
  const restore = await database.snapshot()
  await first.terms[0]!.store.write([['user a', 'lost']])
  await restore()
  await first.poll()
  assert.deepEqual([await first.read('user a'), first.losses[0]?.writes], [undefined, 1])
})
