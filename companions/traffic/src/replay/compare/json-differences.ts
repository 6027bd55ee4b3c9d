import { compareNumber, isJsonObject, isLosslessNumber } from '@tsq/daemon/json'

import type { Step } from '../../fields/paths.ts'

/** @param path is borrowed for the call. An absent value is undefined. */
export type OnDifference = (path: readonly Step[], recorded: unknown, replayed: unknown) => void

/**
 * Reports each path at which two parsed JSON values differ. The order of keys does not matter, and numbers are compared by
 * their exact value. Arrays are compared index by index.
 *
 * @throws {RangeError} if they are nested thousands of levels deep
 */
export function findDifferences(
  recorded: unknown,
  replayed: unknown,
  onDifference: OnDifference,
  path: Step[] = [],
): void {
  const descend = (step: Step, one: unknown, other: unknown): void => {
    if (one === other) return
    path.push(step)
    findDifferences(one, other, onDifference, path)
    path.pop()
  }
  if (Array.isArray(recorded) && Array.isArray(replayed)) {
    const length = Math.max(recorded.length, replayed.length)
    for (let i = 0; i < length; i++) descend(i, recorded[i], replayed[i])
  } else if (isJsonObject(recorded) && isJsonObject(replayed)) {
    for (const key of new Set([...Object.keys(recorded), ...Object.keys(replayed)]))
      descend(key, ownValue(recorded, key), ownValue(replayed, key))
  } else if (!isSame(recorded, replayed)) onDifference(path, recorded, replayed)
}

/** Finds the lists of a document that differ from the recorded ones only in their order. */
export class Reorderings {
  readonly #known = new Map<unknown[], boolean>()

  /** Returns the path of the outermost such list around a difference. */
  around(path: readonly Step[], recorded: unknown, replayed: unknown): Step[] | undefined {
    let [one, other] = [recorded, replayed]
    for (const [i, step] of path.entries()) {
      if (Array.isArray(one) && this.#isReordered(one, other as unknown[])) return path.slice(0, i)
      one = (one as Record<Step, unknown>)[step]
      other = (other as Record<Step, unknown>)[step]
    }
    return undefined
  }

  #isReordered(one: unknown[], other: unknown[]): boolean {
    const isReordered =
      this.#known.get(one) ??
      (one.length === other.length && unorderedText(one) === unorderedText(other))
    this.#known.set(one, isReordered)
    return isReordered
  }
}

function unorderedText(list: readonly unknown[]): string {
  return list.map(canonicalText).toSorted().join()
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
  return isNumber(one) && isNumber(other) && compareNumber(String(one), String(other)) === 0
}

function isNumber(value: unknown): boolean {
  return Number.isFinite(value) || isLosslessNumber(value)
}
