// Every JSON response of nsqd, under the name that it has in the OpenAPI document. A running nsqd
// imports only the types from here.

import { integer, object, type Shape, text, type TypeOf } from './fields.ts'
import * as messages from './messages.ts'
import * as nodes from './nodes.ts'
import { RECEIVED, RECEIVED_MESSAGE, TOKEN_RESULT, TOKEN_RESULTS } from './receiving.ts'
import { SCHEDULE, SCHEDULES } from './schedules.ts'
import { SCOPE } from './scope.ts'
import { DECLARED, SETTINGS, SETTINGS_COPY_STATE, SHARED_TOPICS } from './settings.ts'
import { STATS_SHAPES } from './stats/index.ts'
import { STRANDED_COPIES, STRANDED_COPY, STRANDED_DELIVERY } from './stranded.ts'
import { RERUN } from './records.ts'
import { GROWTH } from './growth.ts'

export { SCHEDULE_DEFINITION_FIELDS } from './schedules.ts'
export { SETTINGS_COPY_FIELDS } from './settings.ts'

const ERROR = object(
  { message: text('An error code, sometimes followed by a space and the cause.') },
  {
    detail: text('An explanation of the error for people.'),
    https_port: integer('With `TLS_REQUIRED`: the port on which to repeat the request over HTTPS.'),
    messages: messages.TAKEN_IN_BATCH,
  },
)

export const RESPONSES = {
  Error: ERROR,
  Scope: SCOPE,
  Info: nodes.INFO,
  ...STATS_SHAPES,
  Message: messages.MESSAGE,
  KeyBacklog: messages.KEY_BACKLOG,
  Keys: messages.KEYS,
  Peeked: messages.PEEKED,
  MessagePages: messages.MESSAGE_PAGES,
  Counts: messages.COUNTS,
  DeadLetters: messages.DEAD_LETTERS,
  Returned: messages.RETURNED,
  Dropped: messages.DROPPED,
  Discarded: messages.DISCARDED,
  MessageStatus: messages.MESSAGE_STATUS,
  PublishedBatch: messages.PUBLISHED_BATCH,
  CallReplies: messages.CALL_REPLIES,
  WatchUpdates: messages.WATCH_UPDATES,
  Replaced: messages.REPLACED,
  Cancelled: messages.CANCELLED,
  Promoted: messages.PROMOTED,
  Rerun: RERUN,
  Position: messages.POSITION,
  Received: RECEIVED,
  ReceivedMessage: RECEIVED_MESSAGE,
  TokenResults: TOKEN_RESULTS,
  TokenResult: TOKEN_RESULT,
  Settings: SETTINGS,
  SettingsCopyState: SETTINGS_COPY_STATE,
  SharedTopics: SHARED_TOPICS,
  Declared: DECLARED,
  Schedule: SCHEDULE,
  Schedules: SCHEDULES,
  StrandedCopies: STRANDED_COPIES,
  StrandedCopy: STRANDED_COPY,
  Growth: GROWTH,
  StrandedDelivery: STRANDED_DELIVERY,
  Draining: nodes.DRAINING,
  Unregistered: nodes.UNREGISTERED,
  Departed: nodes.DEPARTED,
  Node: nodes.NODE,
  Lookup: nodes.LOOKUP,
  Nodes: nodes.NODES,
  Topics: nodes.TOPICS,
  Channels: nodes.CHANNELS,
} satisfies Readonly<Record<string, Shape<unknown>>>

/** The type that a handler must return. */
export type ResponseBody<Name extends keyof typeof RESPONSES> = TypeOf<(typeof RESPONSES)[Name]>

export { recordedErrorIn, recordIn } from './records.ts'
export { lowestLevel } from './level.ts'
