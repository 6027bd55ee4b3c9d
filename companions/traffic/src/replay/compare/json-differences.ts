import { isJsonObject, isLosslessNumber, isSameNumber } from '@tsq/daemon/json'

import type { Step } from '../../fields/paths.ts'
import { changesBetween } from './changes.ts'

const ID_KEYS = ['id', 'pk', '_id', 'uuid']

/** The paths are borrowed for the call. They differ where an element of a list has moved. */
export interface JsonListener {
  /** An absent value is undefined. */
  onDifference(
    path: readonly Step[],
    recorded: unknown,
    replayed: unknown,
    otherPath: readonly Step[],
  ): void
  /** If it is set, the elements of lists are paired by their id or value instead of their index. */
  readonly onOrder?:
    | ((path: readonly Step[], recorded: unknown, replayed: unknown) => void)
    | undefined
}

/** The indexes of one element in two lists. An index beyond its list means that it is absent. */
type Pair = readonly [number, number]

/**
 * Reports each path at which two parsed JSON values differ. The order of keys does not matter, and numbers are compared by
 * their exact value.
 *
 * @throws {RangeError} if they are nested thousands of levels deep
 */
export function findDifferences(
  recorded: unknown,
  replayed: unknown,
  listener: JsonListener,
  path: Step[] = [],
  otherPath: Step[] = [],
): void {
  const descend = (step: Step, otherStep: Step, one: unknown, other: unknown): void => {
    if (one === other) return
    path.push(step)
    otherPath.push(otherStep)
    findDifferences(one, other, listener, path, otherPath)
    path.pop()
    otherPath.pop()
  }
  if (Array.isArray(recorded) && Array.isArray(replayed)) {
    const pairs = listener.onOrder ? pairsOf(recorded, replayed) : byIndex(recorded, replayed)
    const shared = pairs.filter(([i, j]) => i < recorded.length && j < replayed.length)
    if (shared.some(([, j], at) => at > 0 && j < shared[at - 1]![1]))
      listener.onOrder?.(path, recorded, replayed)
    for (const [i, j] of pairs) descend(i, j, recorded[i], replayed[j])
  } else if (isJsonObject(recorded) && isJsonObject(replayed)) {
    for (const key of new Set([...Object.keys(recorded), ...Object.keys(replayed)]))
      descend(key, key, ownValue(recorded, key), ownValue(replayed, key))
  } else if (!isSame(recorded, replayed)) listener.onDifference(path, recorded, replayed, otherPath)
}

function byIndex(one: readonly unknown[], other: readonly unknown[]): Pair[] {
  return Array.from({ length: Math.max(one.length, other.length) }, (_, i) => [i, i])
}

/** In the order of the first list. Elements without a counterpart are paired with each other. */
function pairsOf(one: readonly unknown[], other: readonly unknown[]): Pair[] {
  const id = ID_KEYS.find((key) =>
    [one, other].every((list) => list.every((row) => isJsonObject(row) && key in row)),
  )
  const [keys, otherKeys] = [one, other].map((list) =>
    list.map((row) => canonicalText(id ? (row as Record<string, unknown>)[id] : row)),
  ) as [string[], string[]]
  const partners = Array.from(keys, (): number | undefined => undefined)
  const free = new Map<string, number[]>()
  for (let j = other.length - 1; j >= 0; j--)
    (free.get(otherKeys[j]!) ?? free.set(otherKeys[j]!, []).get(otherKeys[j]!)!).push(j)
  for (const [i, key] of keys.entries()) partners[i] = free.get(key)?.pop()
  const isPermutation = one.length === other.length && !partners.includes(undefined)
  if (id === undefined && !isPermutation) {
    if (one.length === other.length) return byIndex(one, other)
    // Values may repeat, so only a common subsequence shows which ones have gone.
    partners.fill(undefined)
    let [i, j] = [0, 0]
    for (const { from, to, otherFrom, otherTo } of changesBetween(keys, otherKeys)) {
      while (i < from + Math.min(to - from, otherTo - otherFrom)) partners[i++] = j++
      ;[i, j] = [to, otherTo]
    }
    while (i < one.length) partners[i++] = j++
  }
  const taken = new Set(partners)
  const rest = new Set([...other.keys()].filter((j) => !taken.has(j)))
  // A row whose id is generated anew has kept its position.
  const pairs = partners.map((j, i): Pair => [i, j ?? (rest.delete(i) ? i : other.length)])
  return [...pairs, ...[...rest].map((j, added): Pair => [one.length + added, j])]
}

function canonicalText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonicalText).join()}]`
  if (!isJsonObject(value)) return isNumber(value) ? String(value) : JSON.stringify(value)
  const entries = Object.keys(value).map(
    (key) => `${JSON.stringify(key)}:${canonicalText(value[key])}`,
  )
  return `{${entries.toSorted().join()}}`
}

/** JSON's name for it, or `absent`. An empty string is a type of its own, since it holds no value. */
export function typeOf(value: unknown): string {
  if (value === undefined) return 'absent'
  if (value === null) return 'null'
  if (value === '') return 'empty'
  if (Array.isArray(value)) return 'array'
  return isNumber(value) ? 'number' : typeof value
}

function ownValue(object: Record<string, unknown>, key: string): unknown {
  return Object.hasOwn(object, key) ? object[key] : undefined
}

function isSame(one: unknown, other: unknown): boolean {
  if (one === other) return true
  return isNumber(one) && isNumber(other) && isSameNumber(String(one), String(other))
}

function isNumber(value: unknown): boolean {
  return Number.isFinite(value) || isLosslessNumber(value)
}
