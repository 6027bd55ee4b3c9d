// Applies the schedules of a declaration. The channel's declared values have a fingerprint of each,
// by which a later declaration tells its own schedules from an operator's.
//
// The declared values are written as a whole, so they are written only twice: before the schedules
// change, with both the old and the new fingerprint of each, and afterwards. A declaration that is
// interrupted in between therefore still owns every schedule, whichever definition it has.

import { createHash } from 'node:crypto'

import type { DeclaredValues } from '@tsq/broker'
import type { Definition } from '@tsq/cluster/catalog'

import { doubtsOf } from '../schedules/doubts.ts'
import { ScheduleError } from '../schedules/error.ts'
import { MAX_SCHEDULES } from '../schedules/limits.ts'
import type { Schedules } from '../schedules/schedules.ts'
import { wildcardWarning } from '../schedules/wildcards.ts'

const PREFIX = 'schedule:'
/** Between the fingerprints of a schedule that is being changed. */
const SEPARATOR = ' '

/** The rest of a declaration. */
export interface ScheduleOwner {
  readonly warnings: string[]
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

export function hasSchedules(declared: DeclaredValues): boolean {
  return Object.keys(declared).some((key) => key.startsWith(PREFIX))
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
  for (const key of Object.keys(before))
    if (key.startsWith(PREFIX)) goals.set(key.slice(PREFIX.length), undefined)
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
    await owner.record((declared) => recorded(declared, present, goals, owner.veto() === undefined))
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
  mayChange: boolean,
): DeclaredValues {
  const values = new Map(Object.entries(declared))
  let wantedCount = 0
  for (const [name, goal] of goals) {
    const current = present.get(name)
    if (current !== goal && !(mayChange && isOwned(declared, name, current))) continue
    // Further ones cannot be created, and would only enlarge the record.
    if (goal !== undefined && ++wantedCount > MAX_SCHEDULES && current === undefined) continue
    const fingerprints = [...new Set([current, goal])].filter((one) => one !== undefined)
    if (fingerprints.length === 0) values.delete(PREFIX + name)
    else values.set(PREFIX + name, fingerprints.join(SEPARATOR))
  }
  return Object.fromEntries(values)
}

/** Whether the schedule is missing, or is as a declaration of this channel has left it. */
function isOwned(declared: DeclaredValues, name: string, current: string | undefined): boolean {
  return (
    current === undefined ||
    String(declared[PREFIX + name])
      .split(SEPARATOR)
      .includes(current)
  )
}

function fingerprintOf(definition: Definition | undefined): string | undefined {
  if (definition === undefined) return undefined
  const text = JSON.stringify(definition, Object.keys(definition).toSorted())
  return createHash('sha256').update(text).digest('base64url').slice(0, 11)
}
