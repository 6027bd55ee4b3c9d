// The calls of `Admin`, for the checks of `guard`. The methods check their arguments' values by
// themselves, with `arguments.ts`.

import type { Advice } from '@tsq/protocol/calls'

import { AdminError } from './error.ts'

const TOPIC = ['topic'] as const
const CHANNEL = ['topic', 'channel'] as const
const ON_TOPIC = ['topic', 'options'] as const
const ON_CHANNEL = ['topic', 'channel', 'options'] as const
const ON_MESSAGE = ['topic', 'id', 'options'] as const
const NAME = ['name'] as const

const METHODS = {
  stats: ['options'],
  listTopics: [],
  listChannels: TOPIC,
  createTopic: TOPIC,
  pauseTopic: TOPIC,
  unpauseTopic: TOPIC,
  emptyTopic: ON_TOPIC,
  deleteTopic: ON_TOPIC,
  createChannel: ON_CHANNEL,
  declare: ['topic', 'channel', 'declaration'],
  pauseChannel: CHANNEL,
  unpauseChannel: CHANNEL,
  emptyChannel: ON_CHANNEL,
  deleteChannel: ON_CHANNEL,
  seek: ['topic', 'channel', 'position', 'options'],
  copyChannel: ['topic', 'source', 'destination', 'options'],
  topicSettings: TOPIC,
  channelSettings: CHANNEL,
  channelKeys: ON_CHANNEL,
  setTopicSettings: ['topic', 'settings', 'options'],
  setChannelSettings: ['topic', 'channel', 'settings', 'options'],
  previewFilter: ['topic', 'channel', 'filter'],
  previewSettings: ['topic', 'settings', 'options'],
  findMessage: ON_MESSAGE,
  listMessages: ON_CHANNEL,
  countMessages: CHANNEL,
  promote: ON_MESSAGE,
  rerun: ['topic', 'channel', 'id', 'options'],
  cancel: ON_MESSAGE,
  replace: ['topic', 'publishId', 'body', 'options'],
  listDeadLetters: ON_CHANNEL,
  returnDeadLetters: ON_CHANNEL,
  dropDeadLetters: ON_CHANNEL,
  setSchedule: ['name', 'definition'],
  listSchedules: [],
  schedule: NAME,
  pauseSchedule: NAME,
  unpauseSchedule: NAME,
  runSchedule: NAME,
  deleteSchedule: NAME,
  growTopic: ON_TOPIC,
  drainNode: ['node', 'options'],
  forgetNode: ['node'],
  listStrandedCopies: [],
  deliverStrandedCopies: ['options'],
  dropStrandedCopy: ['copy', 'options'],
  close: [],
} as const

export const ADMIN_API = {
  name: 'admin',
  methods: METHODS,
  rejecting: Object.keys(METHODS).filter((name) => name !== 'close'),
  hints: {
    createTopic:
      'for settings, call setTopicSettings(topic, settings), which also creates the topic',
    pauseTopic: 'to pause one channel, call pauseChannel(topic, channel)',
    unpauseTopic: 'to resume one channel, call unpauseChannel(topic, channel)',
    topicSettings: 'to change settings, call setTopicSettings(topic, settings)',
    channelSettings: 'to change settings, call setChannelSettings(topic, channel, settings)',
    schedule: 'to create a schedule, call setSchedule(name, definition)',
  },
  lacks: {
    'assertQueue createQueue bindQueue': 'call createChannel(topic, channel, { settings })',
    'assertExchange createTopics': 'call createTopic(topic)',
    'purgeQueue purge': 'call emptyChannel(topic, channel)',
    deleteQueue: 'call deleteChannel(topic, channel)',
    checkQueue: 'call countMessages(topic, channel)',
    resumeTopic: 'call unpauseTopic(topic)',
    resumeChannel: 'call unpauseChannel(topic, channel)',
    retryDeadLetters: 'call returnDeadLetters(topic, channel)',
    connect: 'an Admin connects by itself',
    disconnect: 'call close()',
  },
  invalid: (text: string): Error => new AdminError('INVALID_ARGUMENT', text),
} as const

export const OPTION_ADVICE: Advice = {
  'host port url address connection brokers':
    "write nsqd: 'host:4151' or lookupd: 'host:4161', with an HTTP address",
  'password secret token': 'write authSecret',
  filter:
    "write settings: { filter } for a channel, or where: 'json:/type=paid' to select messages",
}
