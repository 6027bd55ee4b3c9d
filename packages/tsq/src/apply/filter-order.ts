// A file can move a type of event from one channel to another. It must reach the second before it leaves the first.

import { coversFilter, type Filter, filterOf, formatFilter, uniteFilters } from '@tsq/broker'

import type { ChangeOf } from './plan.ts'

type Change = ChangeOf<'channel'>

/**
 * Orders the changes of a topic's channels so that every filter has gained before any loses. If several
 * do both, all but the first get the union of their two filters in between.
 */
export function wideningFirst(changes: readonly Change[]): Change[] {
  const others: Change[] = []
  const swaps: { change: Change; union: Filter }[] = []
  const narrowing: Change[] = []
  for (const change of changes) {
    const { old = [], value } = change.values.find(({ name }) => name === 'filter') ?? {}
    const after = filterOf(value)
    const before = old.length === 0 ? [[]] : old.map(filterOf)
    if (before.every((one) => coversFilter(after, one))) others.push(change)
    else if (before.every((one) => coversFilter(one, after))) narrowing.push(change)
    else swaps.push({ change, union: [...before, after].reduce(uniteFilters) })
  }
  const unions = swaps.slice(1).map(({ change, union }) => ({
    ...change,
    values: [{ name: 'filter', old: [], value: formatFilter(union) }],
  }))
  return [...others, ...unions, ...swaps.map(({ change }) => change), ...narrowing]
}
