import type { CaptureAccount } from '../account.ts'
import type { NsqEvent } from '../nsq/event.ts'

/** What was captured, whatever it was. */
export interface Totals {
  readonly packets: number
  readonly bytes: number
  /** Packets that the capture lost, as far as is known. */
  readonly lost: number
  readonly account?: CaptureAccount
}

/** What is shown of the events. */
export interface View {
  event(event: NsqEvent): void
  /** Called now and then, between events. */
  refresh?(totals: Totals): void
  /** There are no more events. */
  end?(totals: Totals): void
}
