export type { TemporalDuration } from './duration.ts'
export { MemberlistError } from './errors.ts'
export type { MemberlistErrorCode } from './errors.ts'
export { Memberlist } from './memberlist.ts'
export type {
  BroadcastOptions,
  MemberlistStats,
  MemberOrName,
  TimeoutOptions,
} from './memberlist.ts'
export type { MemberlistOptions } from './options.ts'
export { lan, local, wan } from './presets.ts'
export type { MemberlistEvents, SharedState } from './application-adapter.ts'
export type { LeaveReason, MessageKind, WarningCode } from './core/application.ts'
export type { Counters } from './core/counters.ts'
export type { Member, MemberState } from './core/members/member.ts'
export type { Timing } from './core/settings.ts'
export type { JoinResult } from './core/streams/joiner.ts'
export { Keyring } from './wire/layers/keyring.ts'
