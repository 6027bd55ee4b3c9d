// `tsq dead groups`

import { type DeadGroup, groupDeadLetters } from '@tsq/admin/changes'
import { type Column, defineVerb, plain, tableLines } from '@tsq/daemon/command'

import { channelArgs } from '../common/channel-argument.ts'
import { clusterOptions, onCluster } from '../common/nodes.ts'
import { counted } from '../common/output.ts'
import { selectors } from './verbs.ts'

const columns: readonly Column<DeadGroup>[] = [
  { name: 'COUNT', of: ({ count }) => String(count) },
  { name: 'LAST', of: ({ last }) => new Date(last).toISOString(), isText: true },
  { name: 'ERROR', of: ({ error }) => error, isText: true },
]

export const groups = defineVerb({
  options: { where: selectors.where, ...clusterOptions },
  args: channelArgs,
  examples: ['orders billing'],
  notes: [
    'Errors that differ only in their ids and numbers form one group, and `*` stands for each of those. Give the ERROR of a group to `--error` of `tsq dead return` or `tsq dead drop`. The exit code is 1 if not all dead letters were read.',
  ],
  async run(call) {
    const { topic, channel } = call.args
    let isComplete = false
    const isOk = await onCluster(
      call,
      async (admin) => {
        const result = await groupDeadLetters(admin, topic, channel, call.options.where)
        isComplete = result.complete
        return result
      },
      (result) => [
        ...(result.count === 0 ? [] : tableLines(columns, result.groups, plain)),
        `${result.complete ? '' : 'at least '}${counted(result.count, 'dead letter')}`,
      ],
    )
    return isOk && isComplete
  },
})
