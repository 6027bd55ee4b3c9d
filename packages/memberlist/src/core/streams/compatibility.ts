import type { PushPullRecord } from '../../wire/messages/bodies.ts'
import { type MemberRecord, STATES } from '../members/member.ts'

/** The offsets of the minimum, maximum and current version in a member's six version bytes. */
const KINDS = [
  { what: 'protocol', min: 0, max: 1, current: 2 },
  { what: 'application', min: 3, max: 4, current: 5 },
] as const

interface Versioned {
  readonly name: string
  readonly isAlive: boolean
  readonly versions: Uint8Array
}

/** Returns an error text if any member uses a version that some alive member does not support. */
export function findVersionConflict(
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
    let lowest = 0
    let highest = 0xff
    for (const { isAlive, versions } of all) {
      if (!isAlive || versions.length < 5) continue
      lowest = Math.max(lowest, versions[min]!)
      highest = Math.min(highest, versions[max]!)
    }
    for (const { name, versions } of all) {
      const version = versions[current] ?? 0
      if (version >= lowest && version <= highest) continue
      return `${name} uses ${what} version ${version}, which not all members support`
    }
  }
  return undefined
}
