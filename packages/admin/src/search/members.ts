import type { TypeOf } from '../responses/fields.ts'
import type { CANCELLED, COUNTS, MESSAGE_STATUS, PROMOTED } from '../responses/messages.ts'

export type Params = Readonly<Record<string, string>>
export type Status = TypeOf<typeof MESSAGE_STATUS>
export type Cancelled = TypeOf<typeof CANCELLED>
export type Promoted = TypeOf<typeof PROMOTED>
export type Counts = TypeOf<typeof COUNTS>

/** The routes that a search uses, each with its response. */
export interface Bodies {
  'GET /message': Status
  'POST /message/cancel': Cancelled
  'POST /message/promote': Promoted
  'GET /channel/counts': Counts
}

export interface Reply<B> {
  /** The HTTP address of the node that has the message or the channel. */
  readonly node: string
  readonly body: B
}

export interface Answers<B> {
  /**
   * The replies of the nodes that have the message. A node that says "not found" has no reply here,
   * but does not count as a gap.
   */
  readonly replies: readonly Reply<B>[]
  /**
   * A sentence for each part of the topic that the answers do not cover. Finding the gaps may take
   * further requests, so call this only if the replies do not decide the call.
   */
  gaps(): Promise<readonly string[]>
}

/** The nodes that may have a topic's messages. nsqd reaches them through NATS, and `Admin` over HTTP. */
export interface Members {
  /** Whether replies with one message id are copies of one message. Nodes without replication may give out the same ids. */
  readonly hasUniqueIds: boolean
  /** @param nodes restricts the request to these nodes, which must come from earlier replies. */
  ask<R extends keyof Bodies>(
    route: R,
    params: Params,
    nodes?: readonly string[],
  ): Promise<Answers<Bodies[R]>>
}
