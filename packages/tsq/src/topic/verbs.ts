// `tsq topic list|create|delete|empty|pause|unpause`

import type { TopicSummary } from '@tsq/admin/api'
import { type Column, defineVerb, plain, tableLines, type Verb } from '@tsq/daemon/command'

import { counted } from '../common/output.ts'
import {
  alsoDiscardedLines,
  clusterOptions,
  destroyOnCluster,
  destructiveOptions,
  nodeNames,
  onCluster,
  topicArgs,
} from '../common/nodes.ts'

const columns: readonly Column<TopicSummary>[] = [
  { name: 'TOPIC', of: ({ name }) => name, isText: true },
  { name: 'DEPTH', of: ({ depth }) => String(depth) },
  { name: 'CHANNELS', of: ({ channels }) => String(channels.length) },
  {
    name: 'BACKLOG',
    of: ({ channels }) => String(channels.reduce((sum, { depth }) => sum + depth, 0)),
  },
  { name: 'PUBLISHED', of: ({ messageCount }) => String(messageCount) },
  { name: 'STATE', of: ({ paused }) => (paused ? 'paused' : 'active'), isText: true },
]

export const list = defineVerb({
  options: clusterOptions,
  examples: ['--lookupd-http-address=lookup1:4161 --json'],
  notes: [
    'DEPTH counts messages that no channel has received yet, BACKLOG those waiting in all channels, and PUBLISHED those since each nsqd started.',
  ],
  run: (call) =>
    onCluster(
      call,
      (admin) => admin.listTopics(),
      (result) => [...tableLines(columns, result.topics, plain), '', `nodes: ${nodeNames(result)}`],
    ),
})

export const create: Verb = {
  ...action('createTopic'),
  adviceOnFlag: () => 'to create a topic with settings, use "tsq topic set <topic> name=value"',
}
export const pause = action('pauseTopic')
export const unpause = action('unpauseTopic')
export const remove = discarding(
  'deleteTopic',
  'Delete',
  'deleted',
  'Retained history and settings are deleted too. The reported number counts unfinished messages, once per channel.',
)
export const empty = discarding(
  'emptyTopic',
  'Empty',
  'emptied',
  'A topic holds such messages while it is paused or has no channel. To discard the backlog of a channel, use `tsq channel empty`.',
)

function action(method: 'createTopic' | 'pauseTopic' | 'unpauseTopic'): Verb {
  return defineVerb({
    options: clusterOptions,
    args: topicArgs,
    examples: ['orders'],
    run: (call) => onCluster(call, (admin) => admin[method](call.args.topic)),
  })
}

function discarding(
  method: 'deleteTopic' | 'emptyTopic',
  verb: string,
  done: string,
  note: string,
): Verb {
  return defineVerb({
    options: destructiveOptions,
    args: topicArgs,
    isDestructive: true,
    examples: ['orders --dry-run'],
    notes: [note],
    run: (call) =>
      destroyOnCluster(call, {
        operation: (admin, dryRun) => admin[method](call.args.topic, { dryRun }),
        question: ({ messages }) =>
          `${verb} topic ${call.args.topic} and discard ${counted(messages, 'unfinished message')}`,
        describe: ({ messages }) => `${done}, ${counted(messages, 'message')} discarded`,
        summary: alsoDiscardedLines,
      }),
  })
}
