export {
  ATTEMPTS_OFFSET,
  FRAME_HEADER_BYTES,
  FRAME_SIZE_BYTES,
  FRAME_TYPE_BYTES,
  FRAME_TYPE_ERROR,
  FRAME_TYPE_MESSAGE,
  FRAME_TYPE_RESPONSE,
  MAGIC_V1,
  MAGIC_V2,
  MAX_ATTEMPTS,
  MAX_COMMAND_LINE_BYTES,
  MESSAGE_BODY_OFFSET,
  MESSAGE_FRAME_HEADER_BYTES,
  MESSAGE_HEADER_BYTES,
  MESSAGE_ID_BYTES,
  MESSAGE_ID_OFFSET,
  RESPONSE_CLOSE_WAIT,
  RESPONSE_HEARTBEAT,
  RESPONSE_OK,
  RESPONSE_SUBSCRIBED,
  TIMESTAMP_BYTES,
  TIMESTAMP_OFFSET,
} from './constants.ts'
export {
  EPHEMERAL_SUFFIX,
  isEphemeralName,
  isWatchingName,
  WATCHING_SUFFIX,
  isRecordTopic,
  isValidName,
  MAX_NAME_BYTES,
  parseChannelName,
  parseTopicName,
  RECORDS_SUFFIX,
} from './names.ts'
export type { ChannelName, TopicName } from './names.ts'
export {
  DUE_HEADER,
  DUE_IN_HEADER,
  DUE_TOLERANCE_MS,
  dueHeaders,
  isOtherDueTime,
} from './due-times.ts'
export { formatIndexes, ID_TAKEN, parseTakenIds, SKIP_HEADER, takenIdsText } from './taken-ids.ts'
export { CHANGING_PARTITIONS, isFatalErrorCode, ProtocolError, USE_ANOTHER_NODE } from './errors.ts'
export type { ErrorCode } from './errors.ts'
export { quoteBytes } from './quote.ts'
export {
  EPOCH_LIMIT,
  idPrefix,
  NODE_ID_LIMIT,
  messageIdAfter,
  readIdPrefix,
  ID_TAIL_BYTES,
  readIdTail,
  readSequence,
  readSequenceBits,
  SEQUENCE_MODULUS,
  sequenceNear,
  writeMessageId,
} from './ids.ts'
export { encodeError, encodeFrame, encodeResponse, FrameError, readFrame } from './frames.ts'
export {
  DEFAULT_LEASE_GRACE_MS,
  encodeLeaseToken,
  encodeRenew,
  formatToken,
  isHolderId,
  LEASE_BYTES,
  MAX_RENEWED_LEASES,
  readToken,
  RESPONSE_LEASE,
  RESPONSE_MAX_ATTEMPTS,
  RESPONSE_RENEWED,
  RESPONSE_DEAD,
  RESPONSE_STOPPING,
  RESPONSE_SUSPECT,
  TOKEN_BYTES,
  TOKEN_LIMIT,
} from './leases.ts'
export { asError, isObject } from './unknown.ts'
export { crc32c } from './crc32c.ts'
export type { FrameView } from './frames.ts'
export {
  decodeMessage,
  frameBytesAt,
  readUint32,
  writeAttempts,
  writeMessageHeader,
  writeUint32,
} from './message.ts'
export type { DecodedMessage, TimestampNs } from './message.ts'
export {
  encodeAuth,
  encodeCls,
  encodeDpub,
  encodeFin,
  encodeIdentify,
  encodeMpub,
  encodeMpubExt,
  encodeNop,
  encodePub,
  encodePubExt,
  encodeRdy,
  encodeReq,
  encodeSub,
  encodeTouch,
  MAX_REQ_STACK_BYTES,
  REQ_ERROR_PREFIX,
  REQ_STACK_PREFIX,
  type RequeueFlag,
  truncateReqError,
  UNCOUNTED,
} from './commands.ts'
export {
  addedMsOf,
  checkHeaders,
  checkHeadersForDelay,
  checkStoredHeaders,
  readDigits,
  extensionBytesAt,
  headerEntries,
  HeaderError,
  HeaderFinder,
  HEADERS_AT,
  HEADERS_KIND_BYTES,
  HEADERS_LENGTH_BYTES,
  JSON_HEADERS,
  MAX_HEADERS,
  MAX_HEADERS_BYTES,
  MAX_KEY_BYTES,
  MAX_PRIORITY,
  NO_HEADERS,
  withHeaders,
} from './headers.ts'
export {
  INVALID_RUN_TIME,
  MAX_RUN_TIME_MS,
  MIN_RUN_TIME_MS,
  NO_RUN_TIME,
  parseRunTime,
  RUN_TIME_HEADER,
  RUN_TIME_RULE,
  runTimeAt,
} from './run-time.ts'
export { limitHint, withLimitHint } from './limit-hint.ts'
export { secretHint } from './secret-hint.ts'
export { parseExactJson, stringifyExactJson, withoutByteOrderMark } from './exact-json.ts'
export { encodeHeaders, RawJson } from './encode-headers.ts'
export {
  batchIdOf,
  isBatchId,
  MAX_NUMBERED_MESSAGES,
  NUMBERED_HEADER_BYTES,
  numberedIdOf,
  readIdIndex,
  writeIdIndex,
} from './batch-id.ts'
export { FALLBACK_ID_END, fallbackIdOf, isFallbackId } from './fallback-id.ts'
export { Histogram } from './histogram.ts'
export { PARTITION_TAG_BYTES, readPartitionTag, withPartitionTag } from './partition-tag.ts'
export { decodeReceipt, encodeReceipt } from './receipt.ts'
export type { Receipt } from './receipt.ts'
export { homeOf } from './rendezvous.ts'
export { VERSION } from './version.ts'
export { MAX_SNAPPY_PLAIN_BYTES, SnappyDecoder, SnappyEncoder, SnappyError } from './snappy.ts'
export type { SnappyCodec } from './snappy.ts'
export {
  formatDuration,
  formatSize,
  formatTime,
  nearest,
  parseBoolean,
  parseCount,
  parseDuration,
  parseInteger,
  parseNumber,
  parseSize,
  parseTime,
  suggestion,
  typographyHint,
  type ValueKind,
  zoneWarning,
} from './values/index.ts'
export { fieldsOf, isBeyondOnePointer } from './values/message-fields.ts'
export {
  errorCodeIn,
  type FoundPort,
  type Port,
  portOfHttpError,
  portOfInfo,
  portOfRefusal,
  urlHint,
  wrongPortText,
} from './ports.ts'
export {
  CALLS_FEATURE,
  CALLS_PATH,
  chooseAnswer,
  isDecisive,
  isPendingState,
  kindOfCall,
  MAX_CALL_TIMEOUT_MS,
  MAX_CALLS_PER_REQUEST,
  MAX_SHARED_REQUEST_BYTES,
} from './job-calls.ts'
export type {
  AddCall,
  CallsRequest,
  CallsResponse,
  ChildrenCall,
  CancelCall,
  CountsCall,
  EndedJobCall,
  FindCall,
  JobAnswer,
  JobCall,
  JobCountsView,
  JobPageView,
  JobRefusal,
  JobReply,
  JobResult,
  JobState,
  JobUnknown,
  JobView,
  ListCall,
  PromoteCall,
  ReplaceCall,
} from './job-calls.ts'
export {
  encodeFinExt,
  encodeProgress,
  type HandlerResult,
  MAX_PROGRESS_BYTES,
  MAX_RESULT_BYTES,
  RESPONSE_KEEPS_RESULTS,
  RESPONSE_STOP,
  RESULT_FAILED,
  sizeProblem,
} from './job-reports.ts'
export {
  bodyOf,
  CHILD_HEADER,
  type ChildCounts,
  type ChildJob,
  ALLOW_FAILED_CHILDREN_HEADER,
  CHILDREN_HEADER,
  type Family,
  FAMILY_HEADER,
  familyProblem,
  longestDelayOf,
  LOST_CHILD,
  MAX_CHILDREN,
  PARENT_HEADER,
  parseFamily,
  parseFamilyLink,
} from './job-children.ts'
export {
  type JobChange,
  type JobFailure,
  type JobUpdate,
  type JobWatch,
  findCallOf,
  MAX_WATCH_WAIT_MS,
  MAX_WATCHES_PER_REQUEST,
  WATCH_PATH,
  type WatchRequest,
  type WatchResponse,
} from './job-watches.ts'
export { isScheduleCall, MAX_SCHEDULE_ID_BYTES } from './schedule-calls.ts'
export type {
  FindScheduleCall,
  ListSchedulesCall,
  ScheduleCall,
  ScheduleFields,
  SchedulePageView,
  ScheduleResult,
  ScheduleView,
  SetScheduleCall,
  UnscheduleCall,
} from './schedule-calls.ts'
