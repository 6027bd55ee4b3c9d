// Applies the schedules of a declaration. The channel's declared values have a fingerprint of each,
// by which a later declaration tells its own schedules from an operator's.
//
// The declared values are written as a whole, so they are written only twice: before the schedules
// change, with both the old and the new fingerprint of each, and afterwards. A declaration that is
// interrupted in between therefore still owns every schedule, whichever definition it has.

import type { DeclaredValues } from '@tsq/broker'

import { doubtsOf } from '../schedules/doubts.ts'
import { ScheduleError } from '../schedules/error.ts'
import type { Schedules } from '../schedules/schedules.ts'
import { wildcardWarning } from '../schedules/wildcards.ts'
import {
  disputesIn,
  fingerprintOf,
  isOwned,
  namesIn,
  withDispute,
  withFingerprints,
} from './schedule-record.ts'

/** For at least this long after a declaration has deleted a schedule, a running instance can restore it. */
const RESTORABLE_MS = 3_600_000

/** The rest of a declaration. */
export interface ScheduleOwner {
  readonly warnings: string[]
  /** Unix ms. */
  nowMs(): number
  declared(): DeclaredValues
  /** Stores the result of `edit`, which runs again if another node has changed the values. */
  record(edit: (declared: DeclaredValues) => DeclaredValues): Promise<void>
  /** Why the declaration may change no schedule, if so. */
  veto(): string | undefined
  /** @param change such as `added schedule a`. */
  onChanged(change: string, replaces: boolean): void
}

export type WantedSchedules = Readonly<Record<string, Readonly<Record<string, unknown>>>>

/** Fingerprints by name; undefined for a schedule that is to be deleted. */
type Goals = ReadonlyMap<string, string | undefined>

/**
 * Refuses a declaration whose schedules cannot all be created, before it changes anything.
 *
 * @throws {ScheduleError}
 */
export async function checkSchedules(
  schedules: Schedules,
  topic: string,
  wanted: WantedSchedules,
  declared: DeclaredValues,
): Promise<void> {
  for (const [name, given] of Object.entries(wanted))
    await schedules.check(name, { ...given, topic })
  const omitted = namesIn(declared).filter((name) => !Object.hasOwn(wanted, name))
  await schedules.checkRoom(Object.keys(wanted), omitted)
}

export async function declareSchedules(
  schedules: Schedules,
  topic: string,
  wanted: WantedSchedules,
  owner: ScheduleOwner,
): Promise<void> {
  const { warnings } = owner
  const before = owner.declared()
  const goals = new Map<string, string | undefined>()
  const crons = new Map<string, string | undefined>()
  // Deletions come first, so that they make room.
  for (const name of namesIn(before)) goals.set(name, undefined)
  for (const [name, given] of Object.entries(wanted)) {
    const definition = schedules.parse(name, { ...given, topic })
    goals.set(name, fingerprintOf(definition))
    crons.set(name, definition.cron)
    for (const { text } of doubtsOf(definition)) warnings.push(`schedule ${name}: ${text}`)
  }
  if (goals.size === 0) return

  /** Returns the names of the schedules that differ from their goals. */
  async function record(): Promise<string[]> {
    const definitions = await schedules.definitions()
    const present = new Map(
      [...goals.keys()].map((one) => [one, fingerprintOf(definitions.get(one))]),
    )
    await owner.record((declared) => recorded(declared, present, goals, owner))
    return [...goals.keys()].filter((name) => present.get(name) !== goals.get(name))
  }

  const differing = await record()
  for (const name of differing) {
    // Read again, because an operator may have changed it meanwhile.
    const current = fingerprintOf(await schedules.definitionOf(name))
    if (current === goals.get(name)) continue
    const veto = owner.veto()
    if (!isOwned(before, name, current)) {
      warnings.push(
        `schedule ${name} is kept as it is: an operator or another channel has defined it`,
      )
    } else if (veto !== undefined) {
      warnings.push(`schedule ${name} is not changed: ${veto}`)
    } else {
      const isWanted = Object.hasOwn(wanted, name)
      try {
        if (isWanted) await schedules.set({ name, topic }, { ...wanted[name], topic })
        else await schedules.delete({ name, topic })
      } catch (error) {
        // An application must not start as if it had a schedule that does not exist.
        if (current === undefined) throw error
        if (!(error instanceof ScheduleError) || error.code === 'INVALID_SCHEDULE') throw error
        warnings.push(`schedule ${name} is not changed: ${error.message}`)
        continue
      }
      const verb = current === undefined ? 'added' : isWanted ? 'changed' : 'deleted'
      owner.onChanged(`${verb} schedule ${name}`, current !== undefined)
      for (const text of wildcardWarning(crons.get(name)))
        warnings.push(`schedule ${name}: ${text}`)
    }
  }
  if (differing.length > 0) await record()
}

/** The declared values with the fingerprints that each schedule has, or is about to get. */
function recorded(
  declared: DeclaredValues,
  present: Goals,
  goals: Goals,
  owner: ScheduleOwner,
): DeclaredValues {
  const mayChange = owner.veto() === undefined
  const nowMs = owner.nowMs()
  let values = declared
  for (const [name, { state, sinceMs }] of disputesIn(declared))
    if (state === 'deleted' && nowMs - sinceMs > RESTORABLE_MS)
      values = withDispute(values, name, undefined)
  for (const [name, goal] of goals) {
    const current = present.get(name)
    if (current !== goal && !(mayChange && isOwned(declared, name, current))) continue
    values = withFingerprints(values, name, [current, goal])
    if (goal !== undefined && mayChange) values = withDispute(values, name, undefined)
    else if (goal === undefined && current !== undefined)
      values = withDispute(values, name, { state: 'deleted', sinceMs: nowMs })
  }
  return values
}
