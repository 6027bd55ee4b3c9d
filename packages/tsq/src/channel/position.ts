// `tsq channel create|seek|copy`

import { asksToSkip, type ChannelStart, type Position } from '@tsq/admin/api'
import { positioning } from '@tsq/admin/changes'
import { boolean } from '@tsq/daemon'
import { argument, defineVerb, optional } from '@tsq/daemon/command'
import { parsePosition, POSITION_SYNTAX } from '@tsq/nsqd'
import { formatTime } from '@tsq/protocol'

import { askAndChange } from '../common/change.ts'
import { counted } from '../common/output.ts'
import { withoutDefault } from '../common/selector.ts'
import { channelArgs } from '../common/channel-argument.ts'
import {
  type ClusterCall,
  destroyOnCluster,
  destructiveOptions,
  hint,
  perNode,
  topicArgs,
} from '../common/nodes.ts'

/** A time is resolved once, here, so that all nodes and the dry run agree on it. */
const positionArgument = argument<Position>(POSITION_SYNTAX, (word) => {
  if (/^id:./.test(word)) return word
  const parsed = parsePosition(word, Date.now())
  return parsed?.kind === 'time' ? new Date(parsed.ms) : parsed && word
})

export const create = defineVerb({
  options: destructiveOptions,
  isDestructive: true,
  args: {
    ...topicArgs,
    channel: argument('the name of the channel'),
    position: optional(positionArgument),
  },
  adviceOnFlag: () => 'for settings, use "tsq channel set <topic> <channel> name=value" afterwards',
  examples: ['orders billing', 'orders reports 2h'],
  notes: [
    "With a position, the topic must exist and the channel must not. A topic's first channel skips the part of the topic's backlog that is older than the position.",
  ],
  run(call) {
    const { topic, channel, position: from } = call.args
    if (from === undefined) {
      return destroyOnCluster(call, {
        operation: (admin, dryRun) => admin.createChannel(topic, channel, { dryRun }),
        question: () => false,
        describe: () => 'OK',
      })
    }
    reportTime(call, from)
    return askAndChange(call, {
      change: (admin) =>
        positioning('create', { topic, channel }, false, (dryRun) =>
          admin.createChannel(topic, channel, { from, dryRun }),
        ),
      asksOnlyOfLoss: true,
      skipsOnlyCounted: true,
      lines: (result) => perNode(result, (start) => describe(start, 'skipped')),
    })
  },
})

export const seek = defineVerb({
  options: {
    keepUnread: withoutDefault(
      boolean({
        flag: 'keep-unread',
        default: false,
        doc: 'whether unread messages that are older than the position are kept. By default they are, unless the position is end or channel:<name>; --keep-unread=false skips them',
      }),
    ),
    ...destructiveOptions,
  },
  args: { ...channelArgs, position: positionArgument },
  isDestructive: true,
  examples: [
    'orders billing 2h',
    'orders billing 2h --keep-unread=false',
    'orders billing end --dry-run',
  ],
  notes: [
    'The channel receives every message from the position on. A seek into the past also keeps the older messages that the channel has not finished. See [the replay guide](../../guides/build/replay.md).',
  ],
  run(call) {
    const { topic, channel, position } = call.args
    const { keepUnread } = call.options
    reportTime(call, position)
    return askAndChange(call, {
      change: (admin) =>
        positioning('seek', { topic, channel }, false, (dryRun) =>
          admin.seek(topic, channel, position, { dryRun, keepUnread }),
        ),
      asksOnlyOfLoss: true,
      skipsOnlyCounted: keepUnread ?? !asksToSkip(position),
      lines: (result) => perNode(result, (start) => describe(start, 'skipped')),
    })
  },
})

export const copy = defineVerb({
  options: {
    force: boolean({
      flag: 'force',
      default: false,
      doc: 'if the destination has a backlog, replace it',
    }),
    ...destructiveOptions,
  },
  args: { ...channelArgs, destination: argument('the name of the new channel') },
  isDestructive: true,
  examples: ['orders billing test'],
  run(call) {
    const { topic, channel, destination } = call.args
    const { force } = call.options
    return destroyOnCluster(call, {
      operation: (admin, dryRun) =>
        admin
          .copyChannel(topic, channel, destination, { dryRun, force })
          .catch(hint('CHANNEL_EXISTS', 'add --force to do that')),
      question: ({ skipped }) => skipped !== 0 && `Discard ${unread(skipped)} of ${destination}`,
      sideEffect: ({ skipped }) =>
        skipped !== 0 && `the copy discards ${unread(skipped)} of ${destination}`,
      describe: (start) => describe(start, 'discarded'),
    })
  },
})

function reportTime({ warn }: ClusterCall, position: Position | undefined): void {
  if (!(position instanceof Date)) return
  const ms = position.getTime()
  warn(`the position is ${formatTime(ms)}${ms > Date.now() ? ', which is in the future' : ''}`)
}

function describe(start: ChannelStart, fate: string): string {
  // Scripts find the backlog by the word "messages", so it must not appear twice.
  const lost = `${start.skipped} unread ${fate}`
  return backlogOf(start) + (start.skipped === 0 ? '' : `; ${lost}`)
}

function backlogOf({ messages, time, from }: ChannelStart): string {
  return counted(messages, 'message') + (time === null ? '' : `, from ${time} on (${from})`)
}

function unread(count: number): string {
  return counted(count, 'unread message')
}
