import type { MessageInChannel, MessageStatus } from '@tsq/admin/api'
import { text } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'

import { counted } from '../common/output.ts'
import { withoutDefault } from '../common/selector.ts'
import { idArgs, idOf, idOptions } from '../common/message-id.ts'
import { clusterOptions, onCluster, topicArgs } from '../common/nodes.ts'

export const find = defineVerb({
  options: {
    channel: withoutDefault(
      text({
        flag: 'channel',
        default: '',
        doc: 'search only this channel, which requires no permission for the other channels',
      }),
    ),
    ...idOptions,
    ...clusterOptions,
  },
  args: { ...topicArgs, ...idArgs },
  examples: ['orders 18a423ccc1669000', 'mail trial-17'],
  notes: [
    'The exit code is 1 if no nsqd knows the message. See [the guide](../../guides/build/replay.md#find-a-message).',
  ],
  run: (call) =>
    onCluster(
      call,
      (admin) => admin.findMessage(call.args.topic, idOf(call), { channel: call.options.channel }),
      ({ nodes }) => nodes.flatMap(linesOf),
    ),
})

function linesOf({ node, stored, channels }: MessageStatus & { readonly node: string }): string[] {
  const waits = stored && channels.length === 0 ? ', and waits for a channel' : ''
  return [
    `${node}: ${stored ? 'stored' : 'no longer stored'}${waits}`,
    ...channels.flatMap((one) => [
      `  ${one.channel}: ${stateOf(one)}${one.attempts === undefined ? '' : `, ${counted(one.attempts, 'attempt')}`}`,
      ...(one.error?.split(/\r?\n/).map((line) => `    ${line}`) ?? []),
    ]),
  ]
}

function stateOf({ state, due, client = 'an unknown consumer', why }: MessageInChannel): string {
  if (state === 'deferred') return `deferred until ${due}`
  if (state === 'in_flight') return `in flight with ${client} until ${due}`
  if (state === 'dead' && why !== undefined) return `dead (${why}, with ${client})`
  return state === 'finished' ? 'finished or removed; nsqd does not keep which' : state
}
