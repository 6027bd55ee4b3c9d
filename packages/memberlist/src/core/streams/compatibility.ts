import type { PushPullRecord } from '../../wire/messages/bodies.ts'
import { type MemberRecord, STATES } from '../members/member.ts'

/** Where the lowest, highest and present version stand in a member's six bytes. */
const KINDS = [
  { what: 'protocol', min: 0, max: 1, current: 2 },
  { what: 'application', min: 3, max: 4, current: 5 },
] as const

interface Versioned {
  readonly name: string
  readonly isAlive: boolean
  readonly versions: Uint8Array
}

/** Says why two tables can't be merged: some member speaks a version that another alive one doesn't understand. */
export function whyIncompatible(
  theirs: readonly PushPullRecord[],
  ours: Iterable<MemberRecord>,
): string | undefined {
  const all: Versioned[] = theirs.map(({ name, state, vsn }) => ({
    name,
    isAlive: STATES[state] === 'alive',
    versions: vsn,
  }))
  for (const { name, state, versions } of ours) {
    all.push({ name, isAlive: state === 'alive', versions })
  }
  for (const { what, min, max, current } of KINDS) {
    let least = 0
    let most = 0xff
    for (const { isAlive, versions } of all) {
      if (!isAlive || versions.length < 5) continue
      least = Math.max(least, versions[min]!)
      most = Math.min(most, versions[max]!)
    }
    for (const { name, versions } of all) {
      const version = versions[current] ?? 0
      if (version >= least && version <= most) continue
      return `${name} uses ${what} version ${version}, which not all members support`
    }
  }
  return undefined
}
