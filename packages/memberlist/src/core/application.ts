import type { Member } from './members/member.ts'

export type LeaveReason = 'dead' | 'left'

/** `broadcast` came by gossip, `packet` over UDP, `stream` over TCP. */
export type MessageKind = 'broadcast' | 'packet' | 'stream'

export interface MessageInfo {
  readonly kind: MessageKind
  /** Who sent it, as far as that can be told. */
  readonly from: Member | undefined
}

export type WarningCode =
  /** Something arrived that no member sends; it was dropped. */
  | 'BAD_PACKET'
  | 'BAD_STREAM'
  /** A member answers over TCP only: UDP is blocked on the way. */
  | 'UDP_BLOCKED'
  /** More came or was to be sent than there is room for; some was dropped. */
  | 'OVERLOAD'
  /** A member, or a whole table, was refused. */
  | 'REFUSED'
  /** Comparing tables with a member failed. */
  | 'PUSH_PULL'
  /** A function of the program's threw. */
  | 'CALLBACK'
  | 'NO_ENCRYPTION'
  | 'SOCKET'

/** The program round the core: what it says when asked, and what it is told. */
export interface Application {
  /** Sent with every answer to a direct probe; empty for none. */
  ackPayload(): Uint8Array
  /** What it shares when two members compare their tables; `join` is whether one is just joining. */
  localState(join: boolean): Uint8Array
  mergeState(bytes: Buffer, join: boolean): void
  /** Whether a member may be in the table. */
  accepts(member: Member): boolean
  /** Whether two clusters may become one. Asked when either side joins. */
  acceptsMerge(members: readonly Member[]): boolean
  /** Whether `found` is `known` after a restart under another name. Undefined if the program cannot tell. */
  readonly isRestartOf?: ((known: Member, found: Member) => boolean) | undefined

  /** Events tell of others, never of this node. */
  onJoin(member: Member): void
  onLeave(member: Member, reason: LeaveReason): void
  onUpdate(member: Member): void
  /** A second node uses a member's name. */
  onConflict(member: Member, other: Member): void
  /** How slow this node finds itself: 0 is well. */
  onHealth(score: number): void
  onPing(member: Member, roundTripMs: number, payload: Uint8Array): void
  /** @param bytes the receiver's own */
  onMessage(bytes: Buffer, info: MessageInfo): void
  onWarning(code: WarningCode, text: string): void
}
