// `tsq topic list|create|delete|empty|pause|unpause`

import type { Admin, TopicSummary } from '@tsq/admin/api'
import { type Column, defineVerb, plain, tableLines, type Verb } from '@tsq/daemon/command'

import { levelText } from './level.ts'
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
  { name: 'DURABILITY', of: levelText, isText: true },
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
        async operation(admin, dryRun) {
          const result = await admin[method](call.args.topic, { dryRun })
          // On a terminal a dry run comes first, and the advice must not be given twice.
          const isLast = dryRun === call.options.dryRun
          if (method === 'emptyTopic' && isLast && result.ok && result.messages === 0)
            (await backlogAdvice(admin, call.args.topic)).forEach(call.warn)
          return result
        },
        question: ({ messages }) =>
          `${verb} topic ${call.args.topic} and discard ${counted(messages, 'unfinished message')}`,
        describe: ({ messages }) => `${done}, ${counted(messages, 'message')} discarded`,
        summary: alsoDiscardedLines,
      }),
  })
}

/** Whoever empties a topic that holds nothing usually means the messages that wait in its channels. */
async function backlogAdvice(admin: Admin, topic: string): Promise<string[]> {
  // The topic was emptied, so the command must not fail for lack of this advice.
  const listed = await admin.listChannels(topic).catch(() => undefined)
  return (listed?.channels ?? [])
    .filter(({ depth, deferred }) => depth + deferred > 0)
    .map(
      ({ name, depth, deferred }) =>
        `the channel ${name} keeps its ${counted(depth + deferred, 'message')}; to discard them, run "tsq channel empty ${topic} ${name}"`,
    )
}
