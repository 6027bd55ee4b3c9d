import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { test } from 'node:test'

import { recordsOf } from '../../src/record/format/recorded.ts'
import { inOrder, mergeByTime } from '../../src/replay/source/ordered.ts'
import { each, MS, publish, START } from './support/recorded.ts'

async function* blocks() {
  yield recordsOf([
    publish(1, 5).publish,
    publish(2, 3).publish,
    { kind: 'note' as const, at: 0, text: 'x' },
  ])
  yield recordsOf([{ kind: 'outcome' as const, sequence: 1, count: 1, code: 'E_BAD_TOPIC' }])
  yield recordsOf([publish(3, 4).publish, publish(4, 60_000).publish])
  yield recordsOf([
    { kind: 'outcome' as const, sequence: 2, count: 1, code: '' },
    publish(5, 61_000).publish,
  ])
}

test('a recording is read in time order, with its responses', async () => {
  const notes: unknown[] = []
  const read: unknown[] = []
  const onOther = (other: { readonly kind: string }): void => void notes.push(other.kind)
  for await (const run of inOrder(blocks(), { onOther })) {
    read.push(...run.map(({ publish: one, code }) => [one.sequence, code]))
  }
  assert.deepEqual(read, [
    [2, undefined],
    [3, undefined],
    [1, 'E_BAD_TOPIC'],
    [4, undefined],
    [5, undefined],
  ])
  assert.deepEqual(notes, ['note'])
})

async function sequencesOf(...lists: (readonly number[])[]) {
  let sequence = 0
  const records = lists.map((times) =>
    recordsOf(times.map((ms) => publish((sequence += 3), ms).publish)),
  )
  const read: number[] = []
  for await (const run of inOrder(Readable.from(records)))
    read.push(...run.map(({ publish: one }) => one.sequence / 3))
  return read
}

test('a connection keeps its order when the clock is set back, by an hour or a second', async () => {
  assert.deepEqual(await sequencesOf([0], [1, -3_600_000], [-3_599_000]), [1, 2, 3, 4])
  assert.deepEqual(await sequencesOf([0, 500], [900], [-100, 200]), [1, 2, 3, 4, 5])
})

test('recordings are merged by time, and their connections stay distinct', async () => {
  const read: unknown[] = []
  const sources = [each([publish(3, 1), publish(6, 9)]), each([publish(3, 2), publish(4, 3)])]
  for await (const run of mergeByTime(sources)) {
    for (const { publish: one } of run) {
      read.push([one.sequence, (one.at - START) / MS, one.connection.number])
    }
  }
  assert.deepEqual(read, [
    [3, 1, 2],
    [3, 2, 3],
    [4, 3, 5],
    [6, 9, 2],
  ])
})
