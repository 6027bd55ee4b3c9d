// Records which version of an application has stated each setting, so that a version decides only
// between values that conflict. The record is among the channel's declared values. See docs/dev/jobs.md#versions.

import { HOLD_UNTIL } from '@tsq/broker'

import { hasSchedulesInLog, VERSION_IN_LOG } from '../schedules/declared/values.ts'
import type { Values } from './merge.ts'

/** A declaration lists all its schedules, so they have one version together, under this name. */
export const SCHEDULES = 'schedules'

/** The key of the highest version so far. */
export const HIGHEST = 'version'
/** Followed by a name, the key of the highest version that has stated it. */
const PREFIX = 'version:'
/** The key of the highest version that was recorded by name. A record in which it is lower needs a migration. */
export const HIGHEST_BY_NAME = `${PREFIX}*`
/** The settings that any version may declare, because they are not choices of the application's code. */
const UNVERSIONED = new Set(['dedupe_by', 'track_ids', 'rate_nodes', HOLD_UNTIL])

export function isVersioned(name: string): boolean {
  return !UNVERSIONED.has(name)
}

/** The highest version that has stated a setting or {@link SCHEDULES}; 0 if none has. */
export function versionOf(declared: Values, name: string): number {
  return Number(declared[keyOf(declared, name)] ?? 0)
}

function keyOf(declared: Values, name: string): string {
  return name === SCHEDULES && hasSchedulesInLog(declared) ? VERSION_IN_LOG : PREFIX + name
}

/** The declared values after a version has stated these names. */
export function withVersion(declared: Values, names: readonly string[], version: number): Values {
  if (version === 0) return declared
  const highest = Math.max(version, Number(declared[HIGHEST] ?? 0))
  const raised = names.filter((name) => isVersioned(name) && versionOf(declared, name) < version)
  return {
    ...declared,
    ...Object.fromEntries(raised.map((name) => [keyOf(declared, name), version])),
    [HIGHEST]: highest,
    [HIGHEST_BY_NAME]: highest,
  }
}
