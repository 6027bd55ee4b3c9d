// Everything that a consumer can say about a message in flight. `Channel.respond` finds the log that
// has the message, and `ChannelLog.respond` carries the response out.

import type { HandlerResult } from '@tsq/protocol'

import type { LeaseOutcome, RequeueKind, ResponseOutcome } from '../../window/outcomes.ts'
import type { Subscriber } from '../consumers/subscriber.ts'
import type { Confirmation } from '../leases/confirmation.ts'

interface Requeue {
  /** 0 means the `retry` backoff, or no delay without one. */
  readonly delayMs: number
  readonly how: RequeueKind
}

interface Confirmed {
  /**
   * Must be waited for before the sender is told of the outcome `done` or `unsaved`. Without it, the
   * change is saved only by the next periodic checkpoint, and no outcome is `unsaved`.
   */
  readonly confirmation?: Confirmation | undefined
}

/** A connection, to this node or another, that takes over the leases that it renews. */
export type Renewer = Pick<Subscriber, 'holder' | 'name' | 'msgTimeoutMs'>

/** Names its message by the id. Only the subscriber that has the message may send it. */
export type PlainResponse =
  | { readonly verb: 'finish' }
  | ({ readonly verb: 'requeue' } & Requeue)
  | { readonly verb: 'touch' }

/** Names its message by the id and a token. Anyone who knows the token may send it. */
export type LeaseResponse =
  | ({ readonly verb: 'finish lease'; readonly result?: HandlerResult | undefined } & Confirmed)
  | ({ readonly verb: 'requeue lease' } & Requeue & Confirmed)
  /** If a subscriber sends the renewal, it takes the lease over instead of `renewer`. */
  | ({ readonly verb: 'renew lease' } & Renewal)
  | { readonly verb: 'report progress'; readonly json: string }
  /** Changes nothing. Its outcome tells whether the lease is valid. */
  | { readonly verb: 'check lease' }

export type AnyResponse = PlainResponse | LeaseResponse
export type AnyOutcome = ResponseOutcome | LeaseOutcome

export interface Renewal extends Confirmed {
  readonly renewer?: Renewer | undefined
  /** Whether the lease's holder, which has no connection to send CLS on, is stopping. */
  readonly isClosing?: boolean | undefined
  /** Called during the renewal if the lease is renewed, but its message is cancelled. */
  readonly onStopped?: (() => void) | undefined
}

// The responses without arguments are constants, so that sending one allocates nothing.
export const FINISH: PlainResponse = { verb: 'finish' }
export const TOUCH: PlainResponse = { verb: 'touch' }
