// A sentence and a next step for each error code. The compiler refuses a code of nsqadmin that has none.

import type { HttpErrorCode, NsqadminErrorCode } from '@tsq/daemon/error-codes'

type Sentences = readonly [problem: string, next: string]

const NAMES =
  'Use up to 64 letters, digits, dots, underscores and hyphens, which may end in #ephemeral.'
const RELOAD = 'Reload the page and try again.'
const SOON = 'Try again in a moment.'
const STATUS = 'See the Overview, or run "tsq status".'
const CORRECT = 'Correct it and try again.'
const BAD_REQUEST: Sentences = ['nsqadmin could not read the request.', RELOAD]
const BAD_VALUE: Sentences = ['A value is invalid.', CORRECT]
const EMPTY: Sentences = ['A message must have a body.', 'Enter one.']
const TOO_BIG: Sentences = [
  'The message is too large.',
  "Shorten it to fit nsqd's --max-msg-size, and at most 1 MiB.",
]
const DENIED: Sentences = [
  'nsqd has refused the credentials of nsqadmin.',
  'Check its --nsqd-secret-file, and the permissions of that user.',
]
const UNCONFIRMED: Sentences = [
  'nsqd could not confirm the change, which may still take effect.',
  'Check before you repeat it.',
]

const OF_NSQADMIN: Readonly<Record<NsqadminErrorCode, Sentences>> = {
  AMBIGUOUS_ID: ['Several nodes have a message with this id.', 'Choose it in a list of messages.'],
  BAD_CSRF_TOKEN: ['Your login has changed since this page was loaded.', RELOAD],
  BAD_LOGIN: ['The user or the password is wrong.', 'Check both and try again.'],
  CHANNEL_EXISTS: ['The channel exists already.', 'Choose another name, or use its Replay tab.'],
  CLOSED: ['nsqadmin is shutting down.', SOON],
  FORBIDDEN: ['Your role does not allow this.', 'Ask an administrator, or log in as another user.'],
  INVALID_ACTION: BAD_REQUEST,
  INVALID_ARGUMENT: BAD_VALUE,
  INVALID_CHANNEL: ['Invalid channel name.', NAMES],
  INVALID_DEFER_MS: ['The delay is invalid.', 'Enter 0 or more.'],
  INVALID_LETTERS: ['The selection is invalid.', 'Select from 1 to 100 dead jobs.'],
  INVALID_NODE: ['The node is invalid.', 'Choose one from the list.'],
  INVALID_PLACE: ['Invalid position.', 'Write a duration such as 90m, 2h or 7d.'],
  INVALID_REMOTE_ADDR: ['nsqadmin cannot tell where you connect from.', 'Connect over TCP.'],
  INVALID_TARGETS: ['The selection is invalid.', 'Select from 1 to 1,000 rows.'],
  LOGIN_REQUIRED: ['Your login has ended.', 'Log in again.'],
  MESSAGE_EMPTY: EMPTY,
  MESSAGE_IN_FLIGHT: ['It is running, and was not replaced.', 'Wait for its end, or stop it.'],
  MESSAGE_PENDING: ['A job with this id is pending.', 'Wait for its end, or cancel it.'],
  MESSAGE_TOO_BIG: TOO_BIG,
  NO_CLUSTER: ['No nsqd is registered.', 'Start one, or check its --lookupd-tcp-address.'],
  NO_LOGIN: ['This nsqadmin has no logins.', RELOAD],
  NODE_NOT_FOUND: ['There is no such node.', 'See the page Nodes.'],
  NOT_SUPPORTED: [
    "This topic is only on NSQ's nsqd, which does not support that.",
    'It needs a node of tsq.',
  ],
  READ_ONLY: ['This nsqadmin is read-only.', 'Use the tsq command, or another nsqadmin.'],
  TOO_MANY_NODES: ['The topic is on too many nodes for a live tail.', 'Use "tsq tail".'],
  TOO_MANY_VIEWERS: ['Too many live views are open.', 'Close one, and try again.'],
  TOPIC_HAS_NO_CHANNEL: [
    'A live tail would take the backlog of this topic, which has no channel.',
    'Create a channel first.',
  ],
  UNREACHABLE: ['A node could not be reached.', STATUS],
  UPSTREAM_ERROR: ['The servers did not carry out the request.', STATUS],
}

/** Those that a page can meet. */
const OF_NODES: Readonly<Partial<Record<HttpErrorCode, Sentences>>> = {
  AUTH_FAILED: DENIED,
  AUTH_FIRST: DENIED,
  BODY_TOO_BIG: TOO_BIG,
  CHANNEL_FULL: [
    "That is more than the channel's max_depth allows.",
    'Set max_depth=0 for it first.',
  ],
  CHANNEL_NOT_FOUND: ['There is no such channel.', "See its topic's page."],
  CROSS_SITE_REQUEST: ['The request came from another site.', "Open nsqadmin's own address."],
  DURABILITY_UNAVAILABLE: ['The node cannot store this as durably as the topic asks.', STATUS],
  EXITING: ['The node is shutting down.', SOON],
  IDS_NOT_TRACKED: ['The topic does not track ids.', 'Set track_ids for it.'],
  INCOMPLETE: ['Not every node has confirmed this.', 'Check before you repeat it.'],
  INTERNAL_ERROR: ['The server has failed.', 'See its log.'],
  INVALID_BODY: BAD_REQUEST,
  INVALID_DEFER: [
    "The delay is longer than nsqd's --max-defer-timeout, which defaults to --max-req-timeout.",
    'Shorten it.',
  ],
  INVALID_HEADER: ['A header is invalid.', CORRECT],
  INVALID_SCHEDULE: ['The schedule is invalid.', CORRECT],
  INVALID_SETTING: [
    'Invalid value.',
    "Compare it with the limits beside the field, and with nsqd's --max-req-timeout.",
  ],
  INVALID_TOPIC: ['Invalid topic name.', NAMES],
  MESSAGE_NOT_FOUND: [
    'It is no longer there, so nothing was changed.',
    'Search for it to see how it has ended.',
  ],
  MSG_EMPTY: EMPTY,
  MSG_TOO_BIG: TOO_BIG,
  NOT_FOUND: ['The server does not know this request.', RELOAD],
  NOT_REPLICATED: UNCONFIRMED,
  NOT_SAVED: UNCONFIRMED,
  SCHEDULE_CONFLICT: ['The schedule was not changed.', 'Look at its current state.'],
  SCHEDULE_NOT_FOUND: ['There is no such schedule.', 'It may have been deleted: see the list.'],
  SETTINGS_DAMAGED: ["The topic's stored settings are damaged.", 'See its Settings tab.'],
  TOO_MANY_ATTEMPTS: ['There were too many wrong passwords.', 'Wait five minutes, and try again.'],
  TOO_MANY_PEEKS: ['nsqd is busy with other searches.', SOON],
  TOO_MANY_SCHEDULES: ['There are too many schedules.', 'Delete one first.'],
  TOPIC_FULL: ['The topic is at its max_depth.', 'Let consumers catch up, or raise the limit.'],
  TOPIC_NOT_FOUND: ['There is no such topic.', 'See the page Topics.'],
  TOPIC_PROTECTED: [
    'It is protected, so nothing was discarded.',
    'Set protected=no in its settings first.',
  ],
  UNAUTHORIZED: DENIED,
  UNKNOWN_HOST: ['nsqadmin does not accept this host name.', 'Add it with --allowed-host.'],
  UNSUPPORTED_ARG: BAD_REQUEST,
  WOULD_DISCARD: [
    'The change would discard stored data, so nothing was changed.',
    'Save again to see what, and to confirm it.',
  ],
}

const ALL: Readonly<Record<string, Sentences | undefined>> = { ...OF_NODES, ...OF_NSQADMIN }

/** A code of a later release is named, so that it can be looked up. */
export function sentencesOf(code: string): Sentences {
  if (/^(?:INVALID|MISSING)_ARG_/.test(code)) return BAD_VALUE
  return ALL[code] ?? [`The server has refused this (${code}).`, 'See its log.']
}
