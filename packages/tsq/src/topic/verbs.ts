// `tsq topic list|create|delete|empty|pause|unpause`

import type { TopicSummary } from '@tsq/admin/api'
import { discarding, pausing } from '@tsq/admin/changes'
import { type Column, defineVerb, plain, tableLines, type Verb } from '@tsq/daemon/command'

import { levelText } from './level.ts'
import { askAndChange, changeOnCluster } from '../common/change.ts'
import {
  clusterOptions,
  destructiveOptions,
  discardLines,
  nodeNames,
  onCluster,
  queueLosses,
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

export const create = defineVerb({
  options: clusterOptions,
  args: topicArgs,
  examples: ['orders'],
  adviceOnFlag: () => 'to create a topic with settings, use "tsq topic set <topic> name=value"',
  run: (call) => onCluster(call, (admin) => admin.createTopic(call.args.topic)),
})
export const pause = pausingVerb('pause')
export const unpause = pausingVerb('unpause')
export const remove = discardingVerb(
  'delete',
  "Retained history and settings are deleted too, and so are a queue's dead jobs, records and schedules. If it has any of those, a script needs `--yes`. The reported number counts unfinished messages, once per channel.",
)
export const empty = discardingVerb(
  'empty',
  'A topic holds such messages while it is paused or has no channel. To discard the backlog of a channel, use `tsq channel empty`.',
)

function pausingVerb(verb: 'pause' | 'unpause'): Verb {
  return defineVerb({
    options: clusterOptions,
    args: topicArgs,
    examples: ['orders'],
    run: (call) => changeOnCluster(call, { change: (admin) => pausing(admin, verb, call.args) }),
  })
}

function discardingVerb(verb: 'delete' | 'empty', note: string): Verb {
  return defineVerb({
    options: destructiveOptions,
    args: topicArgs,
    isDestructive: true,
    examples: ['orders --dry-run'],
    notes: [note],
    run: (call) =>
      askAndChange(call, {
        change: (admin) => discarding(admin, verb, call.args),
        lines: (result) => discardLines(verb, result),
        sideEffects: verb === 'delete' ? queueLosses : undefined,
        printsNotes: verb === 'empty',
      }),
  })
}
