export type {
  Connection,
  ConnectionListener,
  Endpoint,
  OnConnection,
  StreamEnd,
  StreamListener,
} from './tcp/stream.ts'
export type { CommandName } from './nsq/command-names.ts'
export { NsqDecoder } from './nsq/decoder.ts'
export type { EventKind, NsqEvent } from './nsq/event.ts'
export type { Identity } from './nsq/identity.ts'
export type { SessionOptions } from './nsq/session-options.ts'
export type { Session } from './nsq/session.ts'
export { compileFilter } from './filter/filter.ts'
export type { Filter } from './filter/filter.ts'
export { sniff, sniffConn, sniffSummary, sniffTop, sniffTrace } from './command/verbs.ts'
export { record } from './record/main.ts'
export {
  recordingCat,
  recordingCut,
  recordingInfo,
  recordingMerge,
  recordingVerify,
} from './record/recording-main.ts'
export { defineReplay } from './replay/main.ts'
