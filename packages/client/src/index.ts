export { exponentialBackoff, fullJitterBackoff } from './backoff.ts'
export type { BackoffStrategy } from './backoff.ts'
export type { Body } from './body.ts'
export type { EmbeddedNsqd } from './connection/embedded-nsqd.ts'
export { VERSION } from '@tsq/protocol'
export type { TemporalDuration } from '@tsq/protocol/calls'
export { Consumer } from './consumer/consumer.ts'
export type { ConsumerEvents, ConsumerStats } from './consumer/consumer-events.ts'
export type {
  BatchOptions,
  CloseOptions,
  ConsumerOptions,
  ReadyOptions,
  RunOptions,
} from './consumer/consumer-options.ts'
export {
  ArgumentError,
  CancelledError,
  ClosedError,
  ConnectionError,
  HandshakeError,
  IdTakenError,
  LookupError,
  MessageTimeoutError,
  NotSupportedError,
  NsqError,
  OptionError,
  OutcomeUnknownError,
  PeerError,
  QueueFullError,
  QueueTimeoutError,
  ServerError,
  ValidationError,
} from './errors.ts'
export type {
  ArgumentErrorCode,
  ConnectionErrorCode,
  HandshakeErrorCode,
  SchemaIssue,
} from './errors.ts'
export type { BatchHandler, MessageHandler } from './consumer/handling/handlers.ts'
export type { Logger } from './logger.ts'
export type { MessageStream } from './consumer/handling/message-stream.ts'
export type { Message, RequeueOptions } from './consumer/message.ts'
export type { Tracing } from './otel/hooks.ts'
export { encodeJson } from './producer/calls/json-calls.ts'
export type { Schema, SchemaResult, TypedTopic } from './schema.ts'
export { Producer } from './producer/producer.ts'
export type { ProducerOptions } from './producer/producer.ts'
export type { ProducerEvents, ProducerStats } from './producer/producer-events.ts'
export type {
  MessageHeaders,
  PublishManyOptions,
  PublishOptions,
} from './producer/publish-options.ts'
export { ProducerPool } from './producer/producer-pool.ts'
export type { ProducerPoolEvents, ProducerPoolOptions } from './producer/producer-pool.ts'
export type { AuthInfo, ServerInfo } from './connection/server-info.ts'
