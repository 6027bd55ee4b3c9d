import type { CaptureAccount } from '../account.ts'
import type { NsqEvent } from '../nsq/event.ts'

/** Totals over all packets, including those that are not NSQ. */
export interface Totals {
  readonly packets: number
  readonly bytes: number
  /** Packets that the capture lost, as far as is known. */
  readonly lost: number
  readonly account?: CaptureAccount
}

/** Renders events or exchanges. */
export interface View<Event = NsqEvent> {
  event(event: Event): void
  /** Called periodically, between events. */
  refresh?(totals: Totals): void
  /** There are no more events. */
  end?(totals: Totals): void
}
