// Keeps the schedules that a running instance declares. Without versions, nsqd cannot tell a release that
// removes a schedule from an older one that never had it. So each instance renews its list every few
// seconds, and a schedule lasts for as long as some instance still lists it:
//
//   a declaration omits it ─► deleted ─► a renewal lists it ─► restored ◄─► challenged ─► deleted
//
// A renewal that omits a restored schedule challenges it, and one that lists it ends the challenge. So
// nothing is written unless instances disagree. See docs/dev/schedules.md#declared-schedules.

import type { DeclaredValues } from '@tsq/broker'

import type { Schedules } from '../schedules/schedules.ts'
import {
  type Dispute,
  disputesIn,
  fingerprintOf,
  isOwned,
  withDispute,
  withFingerprints,
} from './schedule-record.ts'
import type { ScheduleOwner, WantedSchedules } from './schedules.ts'

/** More than three of the libraries' intervals between renewals. */
const CHALLENGE_MS = 35_000

export async function renewSchedules(
  schedules: Schedules,
  topic: string,
  wanted: WantedSchedules,
  owner: ScheduleOwner,
): Promise<void> {
  if (owner.veto() !== undefined) return
  for (const [name, { state, sinceMs }] of disputesIn(owner.declared())) {
    const nowMs = owner.nowMs()
    const enter = (next: Dispute['state'], edit = (same: DeclaredValues) => same): Promise<void> =>
      owner.record((declared) => withDispute(edit(declared), name, { state: next, sinceMs: nowMs }))
    if (Object.hasOwn(wanted, name)) {
      if (state === 'challenged') await enter('restored')
      if (state !== 'deleted') continue
      const given = { ...wanted[name], topic }
      const goal = fingerprintOf(schedules.parse(name, given))
      const current = fingerprintOf(await schedules.definitionOf(name))
      // An operator has taken the name since.
      if (current !== undefined && current !== goal) continue
      await schedules.set({ name, topic }, given, sinceMs)
      await enter('restored', (declared) => withFingerprints(declared, name, [goal]))
      owner.onChanged(`restored schedule ${name}, which a running instance lists`, false)
    } else if (state === 'restored') {
      await enter('challenged')
    } else if (state === 'challenged' && nowMs - sinceMs > CHALLENGE_MS) {
      const current = fingerprintOf(await schedules.definitionOf(name))
      if (current !== undefined && isOwned(owner.declared(), name, current)) {
        await schedules.delete({ name, topic })
        owner.onChanged(`deleted schedule ${name}, which no running instance lists`, false)
      }
      await enter('deleted', (declared) => withFingerprints(declared, name, []))
    }
  }
}
