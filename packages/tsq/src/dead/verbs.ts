// `tsq dead list|return|drop`

import type { DeadLetter, Admin, DeadLetterList } from '@tsq/admin/api'
import { settlingDead } from '@tsq/admin/changes'
import { boolean, integer, text } from '@tsq/daemon'
import { argument, defineVerb, optional, UsageError, type Verb } from '@tsq/daemon/command'
import { expectedWhere, parseFailure, parseWhere, WHERE } from '@tsq/nsqd'

import { counted } from '../common/output.ts'
import { MAX_JSON_BODY_BYTES, previewOf, withJsonBody } from '../common/body.ts'
import { chosenIdOf, jobLabelsOf } from '../common/job-labels.ts'
import { isUnconfirmed, refusalOfAll } from '../common/safety.ts'
import { withoutDefault } from '../common/selector.ts'
import { askAndChange } from '../common/change.ts'
import { channelArgs } from '../common/channel-argument.ts'
import { clusterOptions, destructiveOptions, onCluster, perNode } from '../common/nodes.ts'
import { idsOf } from './ids.ts'
import { latestOfEachId } from './reused-ids.ts'

const group = 'Selection'
const WHY = '"requeued", "rejected", "timed out", "connection lost", "expired" or "child failed"'

export const selectors = {
  where: withoutDefault(
    text({
      flag: 'where',
      default: '',
      group,
      doc: `only dead letters with this value in their JSON body: ${WHERE}; or those that match a filter, such as "json:/type in a,b*"`,
      check: (value) =>
        value === '' || parseWhere(value) ? undefined : `must be ${expectedWhere(value)}`,
    }),
  ),
  why: withoutDefault(
    text({
      flag: 'why',
      default: '',
      group,
      doc: `only dead letters with the reason ${WHY}`,
      check: (value) => (value === '' || parseFailure(value) ? undefined : `must be ${WHY}`),
    }),
  ),
  isPublishId: boolean({
    flag: 'publish-id',
    default: false,
    group,
    doc: "treat the ids as one publisher's id, even if it has a comma or 16 hexadecimal digits",
  }),
}
const args = {
  ...channelArgs,
  ids: optional(
    argument(
      'comma-separated ids that the messages were published with, or message ids of them or of their dead letters',
    ),
  ),
}

export const list = defineVerb({
  options: {
    ...selectors,
    limit: integer({
      flag: 'limit',
      default: 10,
      min: 1,
      max: 100,
      group,
      doc: 'maximum number of dead letters to list per nsqd, up to 100',
    }),
    ...clusterOptions,
  },
  args,
  examples: ['orders billing --where=json:/customer=c7 --json'],
  notes: [
    'With `--json` each body is a string of up to 1 MiB: `body`, or `bodyBase64` if it is not UTF-8. See [the dead letters guide](../../guides/build/retries.md#dead-letters).',
  ],
  run(call) {
    const { topic, channel, ids } = call.args
    const { where, why, limit, json } = call.options
    if ([ids, where, why].includes('')) call.warn('an empty selector matches every dead letter')
    const filterOf = async (admin: Admin) => ({
      ...(await idsOf(admin, topic, channel, ids || undefined, call.options.isPublishId)),
      where: where || undefined,
      why: why || undefined,
      limit,
    })
    if (!json) {
      return onCluster(
        call,
        async (admin) => admin.listDeadLetters(topic, channel, await filterOf(admin)),
        ({ nodes }) => nodes.flatMap(linesOf),
      )
    }
    return onCluster(call, async (admin) => {
      const result = await admin.listDeadLetters(topic, channel, {
        ...(await filterOf(admin)),
        maxBytes: MAX_JSON_BODY_BYTES,
      })
      const nodes = result.nodes.map(({ node, count }) => ({ node, count }))
      return { ...result, nodes, letters: result.letters.map(withJsonBody) }
    })
  },
})

export const returnLetters = settling('return', 'returned')
export const drop = settling('drop', 'dropped')

function settling(verb: 'return' | 'drop', done: string): Verb {
  const doc = 'maximum number of dead letters in the whole cluster, oldest first on each nsqd'
  return defineVerb({
    options: {
      ...selectors,
      error: withoutDefault(
        text({
          flag: 'error',
          default: '',
          group,
          doc: 'only the dead letters of one group, by its ERROR in "tsq dead groups"',
        }),
      ),
      limit: withoutDefault(integer({ flag: 'limit', default: 0, min: 1, group, doc })),
      ...destructiveOptions,
    },
    args,
    isDestructive: true,
    examples: [
      'orders billing --why=requeued --dry-run',
      'orders billing 18a423ccc1669000',
      'mail workers receipt-17',
      `mail workers --error='Error: no mailbox for *'`,
    ],
    notes: [
      `Without ids or a selection flag, all current dead letters of the channel are ${done}, and a script needs \`--yes\`, even with \`--limit\`. Other channels are not affected.`,
      `The exit code is 1 if an id matches no dead letter, or its dead letter has to stay. Those of the other ids are still ${done}.`,
      ...(verb === 'return'
        ? [
            'Of several dead letters with one publish id, that id returns only the latest, unless `--where` or `--why` is given.',
            'A dead job stays if a later job has used its id, except the runs of a schedule and jobs with `reuseId`. To run it anyway, give its message id alone. See [reused ids](../dead-letters.md#reused-ids).',
          ]
        : []),
    ],
    run(call) {
      const { topic, channel, ids } = call.args
      const { where, why, error, limit, isPublishId } = call.options
      if (error === '') throw new UsageError('--error needs the ERROR of a group')
      if (error !== undefined && (ids ?? why) !== undefined)
        throw new UsageError('--error cannot be combined with ids or --why')
      const isForAll = (ids ?? where ?? why ?? error) === undefined
      const takesLatest = verb === 'return' && (where ?? why) === undefined
      let kept: string[] = []
      let fewest = 0
      return askAndChange(call, {
        async change(admin) {
          const named = await idsOf(admin, topic, channel, ids, isPublishId)
          const { filter, notes } = takesLatest
            ? await latestOfEachId(admin, topic, channel, named)
            : { filter: named, notes: [] }
          kept = notes
          const idCount = filter.publishId === undefined ? new Set(filter.ids).size : 1
          fewest = Math.min(idCount, limit ?? Infinity)
          const change = settlingDead(
            admin,
            verb,
            { topic, channel },
            { ...filter, where, why, error, limit },
          )
          if (!isForAll || !isUnconfirmed(call.options)) return change
          // A wrong topic or channel is reported first.
          await change.dryRun()
          throw refusalOfAll(
            `${verb} ${limit === undefined ? 'all' : `up to ${limit}`} dead letters of ${topic}/${channel}`,
          )
        },
        lines: (result) => [
          ...perNode(
            result,
            ({ count, left }) =>
              `${counted(count, 'message')} ${done}${left === 0 ? '' : `, ${left} left`}`,
          ),
          ...kept,
        ],
        // Only the count shows a missing id that a topic reads from the body.
        succeeds: ({ result }) =>
          (result.unread ?? result.unknownIds) === undefined && result.count >= fewest,
      })
    },
  })
}

function linesOf({ node, letters, count }: DeadLetterList & { node: string }): string[] {
  const more = count > letters.length ? [`  … ${count - letters.length} more`] : []
  return [`${node}: ${counted(count, 'dead letter')}`, ...letters.flatMap(linesOfLetter), ...more]
}

function linesOfLetter({ id, headers, body }: DeadLetter): string[] {
  const [at, by, why, attempts, error = ''] = ['at', 'by', 'why', 'attempts', 'error']
    .map((name) => headers[`##dead_${name}`] ?? '')
    .map(String)
  const errorLines = error === '' ? [] : error.split(/\r?\n/).map((line) => `    ${line}`)
  const cause = why === 'expired' ? why : `${by}  ${why} at delivery ${attempts}`
  const publishId = chosenIdOf(headers['##id'])
  const labels = [...(publishId === undefined ? [] : [`id ${publishId}`]), ...jobLabelsOf(headers)]
  const job = labels.length > 0 ? `  (${labels.join(', ')})` : ''
  return [`  ${id}  ${at}  ${cause}  ${previewOf(body)}${job}`, ...errorLines]
}
