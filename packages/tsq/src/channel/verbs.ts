// `tsq channel list|delete|empty|pause|unpause`

import type { ChannelSummary } from '@tsq/admin/api'
import {
  argument,
  type Column,
  defineVerb,
  optional,
  plain,
  tableLines,
  type Verb,
} from '@tsq/daemon/command'

import { counted } from '../common/output.ts'
import { channelArgs } from '../common/channel-argument.ts'
import {
  alsoDiscardedLines,
  clusterOptions,
  destroyOnCluster,
  destructiveOptions,
  nodeNames,
  onCluster,
} from '../common/nodes.ts'

const columns: readonly Column<ChannelSummary & { readonly topic: string }>[] = [
  { name: 'TOPIC', of: ({ topic }) => topic, isText: true },
  { name: 'CHANNEL', of: ({ name }) => name, isText: true },
  { name: 'DEPTH', of: ({ depth }) => String(depth) },
  { name: 'IN-FLIGHT', of: ({ inFlight }) => String(inFlight) },
  { name: 'DEFERRED', of: ({ deferred }) => String(deferred) },
  { name: 'CONSUMERS', of: ({ consumers }) => String(consumers) },
  { name: 'STATE', of: ({ paused }) => (paused ? 'paused' : 'active'), isText: true },
]

export const list = defineVerb({
  options: clusterOptions,
  args: { topic: optional(argument('the name of the topic; all topics by default')) },
  examples: ['orders --json'],
  run: (call) =>
    onCluster(
      call,
      async (admin) => {
        const { topics, ...result } = await admin.stats({ topic: call.args.topic })
        const channels = topics.flatMap((topic) =>
          topic.channels.map((one) => ({ topic: topic.name, ...one })),
        )
        return { ...result, channels }
      },
      (result) => [
        ...tableLines(columns, result.channels, plain),
        '',
        `nodes: ${nodeNames(result)}`,
      ],
    ),
})

export const pause = action('pauseChannel')
export const unpause = action('unpauseChannel')
export const remove = discarding('deleteChannel', 'Delete', 'deleted')
export const empty = discarding('emptyChannel', 'Empty', 'emptied')

function action(method: 'pauseChannel' | 'unpauseChannel'): Verb {
  return defineVerb({
    options: clusterOptions,
    args: channelArgs,
    examples: ['orders billing'],
    run: (call) => onCluster(call, (admin) => admin[method](call.args.topic, call.args.channel)),
  })
}

function discarding(method: 'deleteChannel' | 'emptyChannel', verb: string, done: string): Verb {
  return defineVerb({
    options: destructiveOptions,
    args: channelArgs,
    isDestructive: true,
    examples: ['orders billing --dry-run'],
    run(call) {
      const { topic, channel } = call.args
      return destroyOnCluster(call, {
        operation: (admin, dryRun) => admin[method](topic, channel, { dryRun }),
        question: ({ messages }) =>
          `${verb} channel ${topic}/${channel} and discard ${counted(messages, 'unfinished message')}`,
        describe: ({ messages }) => `${done}, ${counted(messages, 'message')} discarded`,
        summary: alsoDiscardedLines,
      })
    },
  })
}
