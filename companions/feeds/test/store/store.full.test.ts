// The contract of `Store`, tested against each implementation.

import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import { after, test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'

import { LevelStore } from '../../src/store/level.ts'
import { MemoryStore } from '../../src/store/memory.ts'
import { PostgresStore } from '../../src/store/postgres.ts'
import type { Store } from '../../src/store/store.ts'
import { TestService } from '../support/service.ts'

const folder = await mkdtemp(path.join(os.tmpdir(), 'feeds-store-'))
after(() => rm(folder, { recursive: true }))
let folders = 0

const skipReason = postgresMissing()
const postgres = skipReason === false ? await TestPostgres.start() : undefined
after(() => postgres?.[Symbol.asyncDispose]())
async function emptyDatabase(): Promise<string> {
  await postgres!.query('DROP TABLE IF EXISTS tsq_feeds')
  return postgres!.url
}

const STORES: Readonly<Record<string, () => Promise<Store>>> = {
  memory: async () => new MemoryStore(),
  level: () => LevelStore.open(path.join(folder, String(folders++))),
  postgres: async () => PostgresStore.open(await emptyDatabase()),
}

const bytes = (text: string): Buffer => Buffer.from(text)
const ALL = { after: '', before: '\u{10ffff}', limit: 1_000 }

for (const [name, open] of Object.entries(STORES)) {
  const skip = name === 'postgres' && skipReason

  test(`${name}: concurrent reads return what each would alone`, { skip }, async () => {
    await using store = await open()
    const keys = ['B', 'a', 'a b', 'a!', 'b', 'NULL', '"{,}\\', 'ä', '🙂']
    await store.write(keys.map((key) => [key, `of ${key}`]))
    const reads = keys.flatMap((key, at) => [
      () => store.get([key, 'nothing', ...keys.slice(at)]),
      () => store.range({ ...ALL, after: key, limit: at + 1 }),
      () => store.range({ ...ALL, before: key, limit: 30_000, isBackward: true }),
    ])
    const alone = []
    for (const read of reads) alone.push(await read())
    assert.deepEqual(await Promise.all(reads.map((read) => read())), alone)
  })

  test(`${name}: get returns values in the order of the keys`, { skip }, async () => {
    await using store = await open()
    await store.write([
      ['a', '1'],
      ['b', ''],
      ['ä', 'ü\n🙂'],
    ])
    assert.deepEqual(await store.get(['ä', 'nothing', 'b', 'a', 'a']), [
      'ü\n🙂',
      undefined,
      '',
      '1',
      '1',
    ])
    assert.deepEqual(await store.get([]), [])
  })

  test(`${name}: the last change of a key wins`, { skip }, async () => {
    await using store = await open()
    await store.write([
      ['a', '1'],
      ['b', '1'],
      ['a', undefined],
      ['b', '2'],
    ])
    await store.write([
      ['nothing', undefined],
      ['c', undefined],
      ['c', '3'],
    ])
    assert.deepEqual(await store.range(ALL), [
      ['b', '2'],
      ['c', '3'],
    ])
  })

  test(`${name}: both bounds of a range are exclusive`, { skip }, async () => {
    await using store = await open()
    await store.write(['a', 'b', 'c', 'd', 'e'].map((key) => [key, key.toUpperCase()]))
    const range = async (given: object): Promise<string> =>
      (await store.range({ after: 'a', before: 'e', limit: 10, ...given }))
        .map(([key]) => key)
        .join('')
    assert.equal(await range({}), 'bcd')
    assert.equal(await range({ isBackward: true }), 'dcb')
    assert.equal(await range({ limit: 2 }), 'bc')
    assert.equal(await range({ limit: 2, isBackward: true }), 'dc')
    assert.equal(await range({ after: 'b1', before: 'zz' }), 'cde')
    assert.equal(await range({ after: 'x', before: 'zz' }), '')
    assert.equal(await range({ after: 'd', before: 'b' }), '')
  })

  test(`${name}: matches a plain object as a model`, { skip }, async () => {
    const key = fc.constantFrom('a', 'a b', 'a!', 'b', 'é', '\u{ffff}', '🙂')
    const change = fc.tuple(key, fc.option(fc.string(), { nil: undefined }))
    const query = fc.record({ after: key, before: key, limit: fc.integer({ min: 1, max: 9 }) })
    await fc.assert(
      fc.property(fc.array(fc.array(change)), query, async (writes, range) => {
        await using store = await open()
        const plain: Record<string, string> = {}
        for (const changes of writes) {
          await store.write(changes)
          for (const [at, value] of changes) {
            if (value === undefined) delete plain[at]
            else plain[at] = value
          }
        }
        const expected = Object.entries(plain)
          .filter(([found]) => Buffer.compare(bytes(found), bytes(range.after)) > 0)
          .filter(([found]) => Buffer.compare(bytes(found), bytes(range.before)) < 0)
          .toSorted(([left], [right]) => Buffer.compare(bytes(left), bytes(right)))
        assert.deepEqual(await store.range(range), expected.slice(0, range.limit))
        assert.deepEqual(
          await store.range({ ...range, isBackward: true }),
          expected.toReversed().slice(0, range.limit),
        )
      }),
      { numRuns: name === 'memory' ? 200 : 20 },
    )
  })
}

test('level: data survives reopening, and the directory is locked while open', async () => {
  const directory = path.join(folder, 'again')
  const store = await LevelStore.open(directory)
  await store.write([['a', '1']])
  await assert.rejects(LevelStore.open(directory))
  await store.close()
  await using again = await LevelStore.open(directory)
  assert.deepEqual(await again.get(['a']), ['1'])
})

test('postgres: feeds survive a restart of the service', { skip: skipReason }, async () => {
  await using service = await TestService.start({ postgresUrl: await emptyDatabase() })
  const body = JSON.stringify({ actor: 'anna', verb: 'run', object: 'a' })
  const feed = new URL('/api/v1.0/feed/user/anna/', service.url)
  assert.equal((await fetch(feed, { method: 'POST', body })).status, 201)
  await service.stopFeeds()
  await service.startFeeds()
  const again = new URL('/api/v1.0/feed/user/anna/', service.url)
  assert.match(await (await fetch(again)).text(), /"verb":"run"/)
})
