// Stores the token of a call that has changed nothing. See docs/dev/schedules.md#a-call-that-changes-nothing.

import type { CallKey } from '../dedupe/call-keys.ts'
import { encodeChange } from '../dedupe/change-records.ts'
import { PublishFailure } from '../log/outcomes.ts'
import type { ScheduledPart } from './scheduled-part.ts'

/**
 * Keeps a delayed attempt of the call from changing the log later. Nothing waits for the record,
 * because it precedes every change that it protects, and becomes durable with that change.
 */
export function storeReceipt({ intake }: Pick<ScheduledPart, 'intake'>, call: CallKey): void {
  if (intake.tracked === undefined || intake.findCall(call) > 0) return
  try {
    intake.appendRecord(encodeChange(0, { kind: 'unchanged' }, call), call)
  } catch (error) {
    // The call's answer is true without the record, so a full disk does not refuse it.
    if (!(error instanceof PublishFailure)) throw error
  }
}
