import type { Member } from './members/member.ts'

export type LeaveReason = 'dead' | 'left'

/** How a message arrived: `broadcast` by gossip, `packet` over UDP, and `stream` over TCP. */
export type MessageKind = 'broadcast' | 'packet' | 'stream'

export interface MessageInfo {
  readonly kind: MessageKind
  /** The sender, if it can be identified. */
  readonly from: Member | undefined
}

export type WarningCode =
  /** An invalid packet or stream was dropped. */
  | 'BAD_PACKET'
  | 'BAD_STREAM'
  /** A member responds over TCP only, so UDP is probably blocked. */
  | 'UDP_BLOCKED'
  /** A queue or other limit was exceeded, and something was dropped. */
  | 'OVERLOAD'
  /** A member or a member list was rejected. */
  | 'REFUSED'
  /** A state sync with a member failed. */
  | 'PUSH_PULL'
  /** An application callback threw. */
  | 'CALLBACK'
  | 'NO_ENCRYPTION'
  | 'SOCKET'

/** The callbacks through which the core queries and notifies the application. */
export interface Application {
  /** Sent with every ack of a direct probe; may be empty. */
  ackPayload(): Uint8Array
  /** The application's state for a push/pull. `join` is true if it is part of a join. */
  localState(join: boolean): Uint8Array
  mergeState(bytes: Buffer, join: boolean): void
  /** Whether to admit a member. */
  accepts(member: Member): boolean
  /** Whether to merge with another cluster. Called on both sides of a join. */
  acceptsMerge(members: readonly Member[]): boolean
  /**
   * Whether `found` is `known` after a restart under another name. Undefined if the application has
   * no such test.
   */
  readonly isRestartOf?: ((known: Member, found: Member) => boolean) | undefined

  /** Membership events are never about this node. */
  onJoin(member: Member): void
  onLeave(member: Member, reason: LeaveReason): void
  onUpdate(member: Member): void
  /** A second node uses a member's name. */
  onConflict(member: Member, other: Member): void
  /** The local health score changed. 0 is healthy. */
  onHealth(score: number): void
  onPing(member: Member, roundTripMs: number, payload: Uint8Array): void
  /** @param bytes owned by the receiver */
  onMessage(bytes: Buffer, info: MessageInfo): void
  onWarning(code: WarningCode, text: string): void
}
