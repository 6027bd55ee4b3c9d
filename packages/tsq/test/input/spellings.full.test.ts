import assert from 'node:assert/strict'
import { test } from 'node:test'

import { whereWarnings } from '@tsq/protocol/values'

import { ENTRIES } from './entries.ts'
import { SPELLINGS } from './spellings.ts'

/** These also take milliseconds without a unit. */
const TAKES_MILLISECONDS = /^POST \S+ (?:defer|ttl)$/
const PERCENTAGE = 'tsq replay --sample'

for (const [kind, { good, bad }] of Object.entries(SPELLINGS)) {
  const entries = ENTRIES.filter((one) => one.kind === kind)

  test(`every ${kind} takes the good spellings`, () => {
    assert.notEqual(entries.length, 0)
    for (const { name, read } of entries) {
      const inRange = good.filter(([, first]) => read(first!) !== undefined)
      assert.notEqual(inRange.length, 0, name)
      for (const [value, ...texts] of inRange) {
        const first = read(texts[0]!)
        if (typeof first === 'number')
          assert.equal(name === PERCENTAGE ? first * 100 : first, value, name)
        for (const text of texts) assert.deepEqual(read(text), first, `${name}: ${text}`)
      }
    }
  })

  test(`no ${kind} takes a bad spelling`, () => {
    const accepted = entries.flatMap(({ name, read }) =>
      bad
        .filter(
          (text) => read(text) !== undefined && !(text === '30' && TAKES_MILLISECONDS.test(name)),
        )
        .map((text) => `${name}: ${text}`),
    )
    assert.deepEqual(accepted, [])
  })
}

test('whatever turns text into a number declares its kind', () => {
  const texts = Object.values(SPELLINGS).flatMap(({ good }) => good.map(([, first]) => first!))
  const undeclared = ENTRIES.filter(
    ({ kind, read }) => kind === undefined && texts.some((text) => typeof read(text) === 'number'),
  )
  assert.deepEqual(
    undeclared.map(({ name }) => name),
    [],
  )
})

// At this length a linear parser needs about a millisecond of CPU time, and a quadratic one several seconds.
const LENGTH = 100_000
const MAX_CPU_US = 1_000_000
/** A start that a parser accepts, and a piece to repeat after it. */
const RUNS = [
  ['', '1'],
  ['', '1s'],
  ['', 'a:1'],
  ['1', ' '],
  ['1', '_1'],
  ['1.', '0'],
  ['1/', ' '],
  ['1s..', ' '],
  ['PT', '1'],
  ['a:1', ' '],
  ['2026-01-31', ' '],
  ['json:', '/a'],
  ['json:/a=', ' or a'],
  ['json:/a="', ' '],
] as const

test('every entry reads a long text in linear time', () => {
  for (const [start, piece] of RUNS) {
    const text = `${start}${piece.repeat(LENGTH / piece.length)}/`
    for (const { name, read } of [...ENTRIES, { name: 'filter warnings', read: whereWarnings }]) {
      const before = process.cpuUsage()
      read(text)
      assert.ok(
        process.cpuUsage(before).user < MAX_CPU_US,
        `${name}: "${start}" and many "${piece}"`,
      )
    }
  }
})
