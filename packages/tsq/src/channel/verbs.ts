// `tsq channel list|delete|empty|pause|unpause`

import type { ChannelSummary } from '@tsq/admin/api'
import { discarding, pausing } from '@tsq/admin/changes'
import {
  argument,
  type Column,
  defineVerb,
  optional,
  plain,
  tableLines,
  type Verb,
} from '@tsq/daemon/command'

import { askAndChange, changeOnCluster } from '../common/change.ts'
import { channelArgs } from '../common/channel-argument.ts'
import {
  clusterOptions,
  destructiveOptions,
  discardLines,
  nodeNames,
  onCluster,
  queueLosses,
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

export const pause = pausingVerb('pause')
export const unpause = pausingVerb('unpause')
export const remove = discardingVerb('delete')
export const empty = discardingVerb('empty')

function pausingVerb(verb: 'pause' | 'unpause'): Verb {
  return defineVerb({
    options: clusterOptions,
    args: channelArgs,
    examples: ['orders billing'],
    run: (call) =>
      changeOnCluster(call, {
        change: (admin) => pausing(admin, verb, call.args),
        printsNotes: true,
      }),
  })
}

function discardingVerb(verb: 'delete' | 'empty'): Verb {
  return defineVerb({
    options: destructiveOptions,
    args: channelArgs,
    isDestructive: true,
    examples: ['orders billing --dry-run'],
    run: (call) =>
      askAndChange(call, {
        change: (admin) => discarding(admin, verb, call.args),
        lines: (result) => discardLines(verb, result),
        sideEffects: verb === 'delete' ? queueLosses : undefined,
      }),
  })
}
