import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { activityId, Stamps } from '../../src/activity/ids.ts'
import { apply } from '../../src/commands/apply.ts'
import type { Command } from '../../src/commands/command.ts'
import type { FeedId } from '../../src/feed-id.ts'
import { parseCommand } from '../../src/queue/messages.ts'
import { type Reaction, readCounts, readList } from '../../src/records/reaction.ts'
import { afterPut, type Put, readRecord, type StoredRecord } from '../../src/records/record.ts'
import { Cleaner } from '../../src/timelines/cleaner.ts'
import { TestFeeds } from '../support/feeds.ts'

const ACTIVITY = activityId(1, 'post')
const TARGETS = ['user:a', 'user:b'] as FeedId[]
const step = fc.record({
  name: fc.constantFrom('r1', 'r2'),
  isDeletion: fc.constantFrom(false, false, true),
  isSoftDeleted: fc.constantFrom(false, false, true),
  kind: fc.constantFrom('like', 'comment'),
  targets: fc.subarray(TARGETS),
})
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never

/** The commands that the API gives for the steps, and the reactions that remain. */
function commandsFor(steps: readonly Step[]): [Command[], Map<string, Reaction>] {
  const stamps = new Stamps()
  const live = new Map<string, Reaction>()
  const generations = new Map<string, string>()
  const commands = steps.map(({ name, isDeletion, kind, ...changed }, n): Command => {
    const put = { v: 1, at: stamps.next(), op: 'put', kind: 'reaction', name } as const
    const [old, created] = [live.get(name), generations.get(name)]
    if (old !== undefined && isDeletion) {
      live.delete(name)
      return { ...put, created: created! }
    }
    const base = old ?? {
      kind,
      activityId: ACTIVITY,
      userId: 'ann',
      parent: '',
      depth: 1,
      extra: {},
    }
    const value = { ...base, ...changed, data: { n } }
    live.set(name, value)
    if (old !== undefined) return { ...put, value, created: created! }
    generations.set(name, put.at)
    return { ...put, value, ...(created && { follows: created }) }
  })
  return [commands.map((command) => parseCommand(JSON.stringify(command))), live]
}

test('reactions, their counts, lists and targets converge in any order of delivery, with repeats', async () => {
  const property = fc.property(
    fc.array(step, { minLength: 1, maxLength: 12 }),
    fc.array(fc.nat(), { maxLength: 20 }),
    async (steps, order) => {
      const [commands, live] = commandsFor(steps)
      const feeds = new TestFeeds()
      for (const target of TARGETS) await feeds.follow(`timeline:${target.at(-1)}`, target, 100)
      for (const at of order)
        await feeds.finish(await apply(feeds.store, [commands[at % commands.length]!]))
      await feeds.finish(await apply(feeds.store, commands.toReversed()))

      for (const name of ['r1', 'r2'])
        assert.deepEqual((await readRecord(feeds.store, 'reaction', name))?.value, live.get(name))
      const shown = [...live].filter(([, { isSoftDeleted }]) => isSoftDeleted !== true)
      const counts = await readCounts(feeds.store, ACTIVITY)
      for (const kind of ['like', 'comment']) {
        const names = shown.filter(([, one]) => one.kind === kind).map(([name]) => name)
        const listed = await readList(feeds.store, ACTIVITY, { kind, limit: 10 })
        assert.deepEqual(
          [counts.get(kind) ?? 0, listed.map(({ id }) => id).toSorted()],
          [names.length, names.toSorted()],
        )
      }
      for (const target of TARGETS) {
        const expected = shown.filter(([, { targets }]) => targets.includes(target)).length
        const found = await feeds.readAll([target, `timeline:${target.at(-1)}` as FeedId])
        assert.deepEqual(
          found.map(({ length }) => length),
          [expected, expected],
        )
      }
    },
  )
  await fc.assert(property, { numRuns: 200 })
})

test('a redelivered reaction repeats the jobs that a crash may have lost', async () => {
  const [commands] = commandsFor([
    { name: 'r1', isDeletion: false, isSoftDeleted: false, kind: 'like', targets: TARGETS },
  ])
  const feeds = new TestFeeds()
  await feeds.follow('timeline:a', 'user:a', 100)
  await apply(feeds.store, commands)
  await feeds.finish(await apply(feeds.store, commands))
  assert.equal((await feeds.read('timeline:a')).length, 1)
})

test('a deletion wins over a concurrent update, and its tombstone is cleaned after a month', async () => {
  const feeds = new TestFeeds()
  const user = { op: 'put', kind: 'user', name: 'ann' } as const
  const created = feeds.stamps.next()
  await feeds.do(
    { ...user, at: created, value: { data: {} } },
    { ...user, created },
    { ...user, created, value: { data: {} } },
  )
  const clean = async (days: number): Promise<unknown> => {
    const cleaner = new Cleaner(feeds.store, { nowMs: () => Date.now() + days * 86_400_000 })
    while (!(await cleaner.step()));
    return readRecord(feeds.store, 'user', 'ann')
  }
  assert.deepEqual(Object.keys((await clean(29))!), ['created', 'at'])
  assert.equal(await clean(31), undefined)
})

test('redelivered commands do not bring back an erased activity', async () => {
  const feeds = new TestFeeds()
  const [feed, target] = TARGETS as [FeedId, FeedId]
  const activity = { id: ACTIVITY, actor: 'ann', verb: 'post', object: 'secret', time: '' }
  const earlier = [
    { op: 'add', feed, activity, to: [target], at: feeds.stamps.next() },
    { op: 'replace', activity, at: feeds.stamps.next() },
    { op: 'change', id: ACTIVITY, set: { text: 'secret' }, unset: [], at: feeds.stamps.next() },
  ] as const
  await feeds.do(...earlier, { op: 'erase', id: ACTIVITY })
  await feeds.do(...earlier)
  assert.deepEqual(await feeds.readAll(TARGETS), [[], []])
  const stored = await feeds.store.range({ after: '', before: '~', limit: 100 })
  assert.deepEqual(
    stored.filter(([key, value]) => key.startsWith('actor ') || value.includes('secret')),
    [],
  )
})

test('get_or_create writes its value only after a deletion, in any order of delivery', () => {
  const stamps = new Stamps()
  const [created, deleted, asked] = [stamps.next(), stamps.next(), stamps.next()]
  const user = { kind: 'user', name: 'ann' } as const
  const commands: Record<string, [Put, string]> = {
    c: [{ ...user, value: ['old'] }, created],
    d: [{ ...user, created }, deleted],
    g: [{ ...user, value: ['new'], keeps: created }, asked],
  }
  for (const order of ['cg', 'gc', 'cdg', 'cgd', 'dcg', 'dgc', 'gcd', 'gdc']) {
    let record: StoredRecord | undefined
    for (const letter of order.repeat(2)) record = afterPut(record, ...commands[letter]!)
    assert.deepEqual(
      [record?.created, record?.value],
      [created, [order.includes('d') ? 'new' : 'old']],
      order,
    )
  }
})

test('an import outlasts a redelivery of the deletion that had found no record', () => {
  const deleted = new Stamps().next()
  const user = { kind: 'user', name: 'ann' } as const
  const deletion = { ...user, created: deleted }
  for (const old of [undefined, afterPut(undefined, deletion, deleted)]) {
    const imported = afterPut(old, { ...user, value: {}, follows: deleted }, activityId(1, 'ann'))
    assert.deepEqual(afterPut(imported, deletion, deleted).value, {})
  }
})
