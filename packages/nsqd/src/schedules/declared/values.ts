// What a channel's declared values say of its schedules: a fingerprint of each, by which a declaration
// tells its own schedules from an operator's, and the state of each that its instances disagree about.

import { createHash } from 'node:crypto'

import type { DeclaredValues } from '@tsq/broker'
import type { Definition } from '@tsq/cluster/catalog'

const FINGERPRINTS = 'schedule:'
const DISPUTE = 'disputed:'
const SEPARATOR = ' '

/** The version of named schedules. See `declare/versions.ts`. */
const VERSION = 'version:schedules'
/**
 * As the {@link VERSION}, this marks a channel whose schedules are records in its queue's log. A node of an earlier
 * release then changes none of them. It would otherwise create each again, as a named schedule.
 */
const IN_LOG = 'Infinity'
/** The version of such a channel's schedules. */
export const VERSION_IN_LOG = 'version:schedules_in_log'

/** See `declare/renewal.ts`. */
export interface Dispute {
  readonly state: 'deleted' | 'restored' | 'challenged' | 'contested'
  /** Unix ms. */
  readonly sinceMs: number
}

/** The names of the schedules that the channel has declared. */
export function namesIn(declared: DeclaredValues): string[] {
  return entriesIn(declared, FINGERPRINTS).map(([name]) => name)
}

export function hasSchedulesInLog(declared: DeclaredValues): boolean {
  return declared[VERSION] === IN_LOG
}

export function withSchedulesInLog(declared: DeclaredValues): DeclaredValues {
  if (hasSchedulesInLog(declared)) return declared
  return { ...declared, [VERSION_IN_LOG]: declared[VERSION] ?? 0, [VERSION]: IN_LOG }
}

export function disputesIn(declared: DeclaredValues): [name: string, dispute: Dispute][] {
  return entriesIn(declared, DISPUTE).map(([name, [state, sinceMs]]) => [
    name,
    { state: state as Dispute['state'], sinceMs: Number(sinceMs) },
  ])
}

export function withDispute(
  declared: DeclaredValues,
  name: string,
  dispute: Dispute | undefined,
): DeclaredValues {
  const words = dispute === undefined ? [] : [dispute.state, String(Math.floor(dispute.sinceMs))]
  return withWords(declared, DISPUTE + name, words)
}

/** @param fingerprints two while the schedule is being changed, and none once it is deleted. */
export function withFingerprints(
  declared: DeclaredValues,
  name: string,
  fingerprints: readonly (string | undefined)[],
): DeclaredValues {
  const words = [...new Set(fingerprints)].filter((one) => one !== undefined)
  return withWords(declared, FINGERPRINTS + name, words)
}

/** Whether the schedule is missing, or is as a declaration of this channel has left it. */
export function isOwned(
  declared: DeclaredValues,
  name: string,
  current: string | undefined,
): boolean {
  return (
    current === undefined ||
    String(declared[FINGERPRINTS + name])
      .split(SEPARATOR)
      .includes(current)
  )
}

export function fingerprintOf(definition: Definition | undefined): string | undefined {
  if (definition === undefined) return undefined
  const text = JSON.stringify(definition, Object.keys(definition).toSorted())
  return createHash('sha256').update(text).digest('base64url').slice(0, 11)
}

function entriesIn(declared: DeclaredValues, prefix: string): [name: string, words: string[]][] {
  return Object.entries(declared)
    .filter(([key]) => key.startsWith(prefix))
    .map(([key, value]) => [key.slice(prefix.length), String(value).split(SEPARATOR)])
}

function withWords(declared: DeclaredValues, key: string, words: string[]): DeclaredValues {
  const value = words.length === 0 ? undefined : words.join(SEPARATOR)
  if (declared[key] === value) return declared
  const { [key]: _, ...others } = declared
  return value === undefined ? others : { ...others, [key]: value }
}
