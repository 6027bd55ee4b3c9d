// Applies the schedules of a declaration. The channel's declared values have a fingerprint of each,
// by which a later declaration tells its own schedules from an operator's.
//
// The declared values are written as a whole, so they are written only twice: before the schedules
// change, with both the old and the new fingerprint of each, and afterwards. A declaration that is
// interrupted in between therefore still owns every schedule, whichever definition it has.

import type { DeclaredValues } from '@tsq/broker'

import type { Declarer, ScheduleDirectory } from '../schedules/directory.ts'
import { doubtsOf } from '../schedules/doubts.ts'
import { ScheduleError } from '../schedules/error.ts'
import { MAX_SCHEDULES } from '../schedules/limits.ts'
import { wildcardWarning } from '../schedules/wildcards.ts'
import {
  disputesIn,
  fingerprintOf,
  isOwned,
  namesIn,
  withDispute,
  withFingerprints,
} from '../schedules/declared/values.ts'

/** For at least this long after a declaration has deleted a schedule, a running instance can restore it. */
const RESTORABLE_MS = 3_600_000

/** The rest of a declaration. */
export interface ScheduleOwner extends Declarer {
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
  schedules: ScheduleDirectory,
  topic: string,
  wanted: WantedSchedules,
): Promise<void> {
  if (Object.keys(wanted).length > MAX_SCHEDULES) {
    const message = `a declaration can have up to ${MAX_SCHEDULES} schedules. For one for each user or account, call the queue's schedule()`
    throw new ScheduleError('TOO_MANY_SCHEDULES', message)
  }
  for (const [name, given] of Object.entries(wanted))
    await schedules.check(name, { ...given, topic })
}

export async function declareSchedules(
  schedules: ScheduleDirectory,
  wanted: WantedSchedules,
  owner: ScheduleOwner,
): Promise<void> {
  const { topic, warnings } = owner
  const before = owner.declared()
  const goals = new Map<string, string | undefined>()
  const crons = new Map<string, string | undefined>()
  // Deletions come first, so that they make room.
  for (const name of namesIn(before)) goals.set(name, undefined)
  for (const [name, given] of Object.entries(wanted)) {
    const definition = schedules.named.parse(name, { ...given, topic })
    goals.set(name, fingerprintOf(definition))
    crons.set(name, definition.cron)
    for (const { text } of doubtsOf(definition)) warnings.push(`schedule ${name}: ${text}`)
  }
  if (goals.size === 0) return
  const names = [...goals.keys()]
  /** For each schedule that is deleted here, the time up to which it has run. */
  const endsMs = new Map<string, number>()

  /** Returns the names of the schedules that differ from their goals. */
  async function record(): Promise<string[]> {
    const definitions = await schedules.definitions(names, owner)
    const present = new Map(names.map((name, at) => [name, fingerprintOf(definitions[at])]))
    await owner.record((declared) => withEnds(recorded(declared, present, goals, owner), endsMs))
    return names.filter((name) => present.get(name) !== goals.get(name))
  }

  const differing = await record()
  await schedules.gather(names, owner)
  for (const name of differing) {
    // Read again, because an operator may have changed it meanwhile.
    const current = fingerprintOf(await schedules.definitionOf(name, owner))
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
        if (isWanted) await schedules.set({ name, topic }, { ...wanted[name], topic }, owner)
        else endsMs.set(name, await schedules.delete({ name, topic }, owner))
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

/** A schedule may run between the record of its deletion and the deletion itself. Restoring it must not repeat that run. */
function withEnds(declared: DeclaredValues, endsMs: ReadonlyMap<string, number>): DeclaredValues {
  let values = declared
  for (const [name, { state, sinceMs }] of disputesIn(declared)) {
    const endMs = endsMs.get(name) ?? 0
    if (state === 'deleted' && endMs > sinceMs)
      values = withDispute(values, name, { state, sinceMs: endMs })
  }
  return values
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
