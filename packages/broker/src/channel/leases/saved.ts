// Converts between a channel's leases and the form in which a checkpoint stores them.

import type { LeaseRun, SavedHolder, SavedLeases } from '../../checkpoint/format/leases.ts'
import type { ChannelState } from '../state.ts'
import { isGrantId } from '../../window/cells.ts'
import type { Holder } from './holder.ts'
import type { LeaseTable } from './table.ts'

/** @param wallOffsetMs to add to a time on the broker's clock to get Unix ms. */
export function saveLeases(
  table: LeaseTable,
  { window }: ChannelState,
  wallOffsetMs: number,
): SavedHolder[] {
  const runsOf = new Map<Holder, LeaseRun[]>()
  for (const sequence of window.inFlightOf(isGrantId, table.count)) {
    const { holder, token } = table.grantOf(window.ownerOf(sequence))
    const attempts = window.attemptsOf(sequence)
    const deliveredMs = Math.max(Math.round(window.deliveredAtOf(sequence) + wallOffsetMs), 0)
    const runs = runsOf.get(holder) ?? []
    const last = runs.at(-1)
    if (last === undefined) runsOf.set(holder, runs)
    const isAlike =
      last?.token === token && last.attempts === attempts && last.deliveredMs === deliveredMs
    if (isAlike && last.from + last.count === sequence) last.count += 1
    else runs.push({ token, from: sequence, count: 1, attempts, deliveredMs })
  }
  return Array.from(runsOf, ([{ id, connection, graceMs, periodMs, departure }, runs]) => ({
    id,
    connection,
    graceMs,
    periodMs,
    hasLeft: departure !== undefined,
    runs,
  }))
}

/** Puts the messages in flight, without deadlines. */
export function restoreLeases(
  saved: SavedLeases,
  table: LeaseTable,
  { messages, runLimits }: ChannelState,
  {
    now,
    wallOffsetMs,
    takes,
  }: { now: number; wallOffsetMs: number; takes: (one: number) => boolean },
): void {
  for (const one of saved.holders) {
    for (const { token, from, count, attempts, deliveredMs } of one.runs) {
      // The window takes a delivery time of 0 for "never".
      const deliveredAt = Math.min(deliveredMs - wallOffsetMs, now) || -1
      for (let sequence = from; sequence < from + count; sequence++) {
        if (!takes(sequence)) continue
        const holder = table.holder(one, one.periodMs)
        holder.isRestored = true
        // The checkpoint does not say how it has left, so its jobs are not blamed for a crash.
        if (one.hasLeft)
          holder.departure ??= { atMs: now, wasAlone: false, wasSilent: false, wasClosing: true }
        messages.addLeased(sequence, table.grant(holder, token), attempts, deliveredAt)
        runLimits.noteRestored(sequence)
      }
    }
  }
}
