// Keeps the schedules that a running instance declares. Without versions, nsqd cannot tell a release that
// removes a schedule from an older one that never had it. So each instance renews its list every few
// seconds, and a schedule lasts for as long as some instance still lists it:
//
//   a declaration omits it ─► deleted ─► a renewal lists it ─► restored ◄─► challenged ─► deleted
//
// A renewal that omits a restored schedule challenges it, and one that lists it ends the challenge. So
// nothing is written unless instances disagree. In the same way, a renewal with another definition contests
// a schedule, and replaces it unless some instance still lists the present one.
// See docs/dev/schedules.md#declared-schedules.

import type { DeclaredValues } from '@tsq/broker'

import type { ScheduleDirectory } from '../schedules/directory.ts'
import { ScheduleError } from '../schedules/error.ts'
import {
  type Dispute,
  disputesIn,
  fingerprintOf,
  isOwned,
  namesIn,
  withDispute,
  withFingerprints,
} from '../schedules/declared/values.ts'
import type { ScheduleOwner, WantedSchedules } from './schedules.ts'

/** More than three of the libraries' intervals between renewals. */
const CHALLENGE_MS = 35_000

export async function renewSchedules(
  schedules: ScheduleDirectory,
  wanted: WantedSchedules,
  owner: ScheduleOwner,
): Promise<void> {
  if (owner.veto() !== undefined) return
  const { topic } = owner
  for (const [name, { state, sinceMs }] of disputesIn(owner.declared())) {
    let nowMs = owner.nowMs()
    const enter = (next: Dispute['state'], edit = (same: DeclaredValues) => same): Promise<void> =>
      owner.record((declared) => withDispute(edit(declared), name, { state: next, sinceMs: nowMs }))
    if (Object.hasOwn(wanted, name)) {
      if (state === 'challenged') await enter('restored')
      if (state !== 'deleted') continue
      const given = { ...wanted[name], topic }
      const goal = fingerprintOf(schedules.named.parse(name, given))
      const current = fingerprintOf(await schedules.definitionOf(name, owner))
      // An operator has taken the name since.
      if (current !== undefined && current !== goal) continue
      await schedules.set({ name, topic }, given, owner, sinceMs)
      await enter('restored', (declared) => withFingerprints(declared, name, [goal]))
      owner.onChanged(`restored schedule ${name}, which a running instance lists`, false)
    } else if (state === 'restored') {
      await enter('challenged')
    } else if (state === 'challenged' && nowMs - sinceMs > CHALLENGE_MS) {
      const current = fingerprintOf(await schedules.definitionOf(name, owner))
      if (current !== undefined && isOwned(owner.declared(), name, current)) {
        nowMs = Math.max(nowMs, await schedules.delete({ name, topic }, owner))
        owner.onChanged(`deleted schedule ${name}, which no running instance lists`, false)
      }
      await enter('deleted', (declared) => withFingerprints(declared, name, []))
    }
  }
  const declared = owner.declared()
  const names = new Set(namesIn(declared))
  const disputes = new Map(disputesIn(declared))
  for (const [name, definition] of Object.entries(wanted)) {
    const dispute = disputes.get(name)
    if (!names.has(name) || (dispute !== undefined && dispute.state !== 'contested')) continue
    const given = { ...definition, topic }
    const goal = fingerprintOf(schedules.named.parse(name, given))
    if (dispute !== undefined || !isOwned(declared, name, goal))
      await contest(schedules, { name, given, goal, sinceMs: dispute?.sinceMs }, owner)
  }
}

/** A running instance's definition of a schedule. */
interface Contest {
  readonly name: string
  readonly given: WantedSchedules[string] & { readonly topic: string }
  /** The fingerprint of `given`. */
  readonly goal: string | undefined
  /** Since when no instance has listed the present definition, if one has listed another. */
  readonly sinceMs: number | undefined
}

async function contest(
  schedules: ScheduleDirectory,
  { name, given, goal, sinceMs }: Contest,
  owner: ScheduleOwner,
): Promise<void> {
  const current = fingerprintOf(await schedules.definitionOf(name, owner))
  const nowMs = owner.nowMs()
  // A declaration may have deleted the schedule meanwhile, and that record must stay.
  const stateIn = (all: DeclaredValues) => new Map(disputesIn(all)).get(name)?.state
  const end = (all: DeclaredValues): DeclaredValues =>
    stateIn(all) === 'contested' ? withDispute(all, name, undefined) : all
  // What an operator has edited or deleted stays so.
  if (current === goal || current === undefined || !isOwned(owner.declared(), name, current)) {
    if (sinceMs !== undefined) await owner.record(end)
  } else if (sinceMs === undefined) {
    await owner.record((all) =>
      stateIn(all) === undefined
        ? withDispute(all, name, { state: 'contested', sinceMs: nowMs })
        : all,
    )
  } else if (nowMs - sinceMs > CHALLENGE_MS) {
    // As in a declaration, an interruption must leave the schedule owned with either definition.
    await owner.record((all) => withFingerprints(all, name, [current, goal]))
    let kept = goal
    try {
      await schedules.set({ name, topic: given.topic }, given, owner)
      owner.onChanged(`changed schedule ${name} to the definition of the running instances`, false)
    } catch (error) {
      if (!(error instanceof ScheduleError)) throw error
      owner.warnings.push(`schedule ${name} is not changed: ${error.message}`)
      kept = fingerprintOf(await schedules.definitionOf(name, owner)) === goal ? goal : current
    }
    await owner.record((all) => withFingerprints(end(all), name, [kept]))
  }
}
