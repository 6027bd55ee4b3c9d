import type { ListedMessage, ListMessagesOptions } from '@tsq/admin/api'
import { integer, text } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'
import { expectedWhere, parseWhere, WHERE } from '@tsq/nsqd'

import { MAX_JSON_BODY_BYTES, previewOf, withJsonBody } from '../common/body.ts'
import { chosenIdOf, jobLabelsOf } from '../common/job-labels.ts'
import { channelArgs } from '../common/channel-argument.ts'
import { clusterOptions, onCluster } from '../common/nodes.ts'
import { counted } from '../common/output.ts'
import { reportLines, withJsonReports } from '../common/reports.ts'
import { withoutDefault } from '../common/selector.ts'
import { stateOf } from '../find/find.ts'

const group = 'Selection'
const STATE_NAMES =
  'pending, waiting, deferred (or delayed), in_flight (or running), dead or finished'
/** `Queue` has other words for two of the states. */
const STATES = new Map<string, ListMessagesOptions['state']>([
  ['pending', 'pending'],
  ['waiting', 'waiting'],
  ['deferred', 'deferred'],
  ['delayed', 'deferred'],
  ['in_flight', 'in_flight'],
  ['in-flight', 'in_flight'],
  ['running', 'in_flight'],
  ['dead', 'dead'],
  ['finished', 'finished'],
])

/** The states of BullMQ, Celery, Sidekiq and RabbitMQ. */
const OTHER_STATES: readonly (readonly [RegExp, string])[] = [
  [/^(?:failed|failure)$/i, 'dead'],
  [/^(?:completed?|success|succeeded|done)$/i, 'finished'],
  [/^(?:active|started|busy|unacked|reserved)$/i, 'running'],
  [/^(?:scheduled|retry|retries|retrying)$/i, 'delayed'],
  [/^(?:wait|ready|queued|enqueued|prioritized)$/i, 'waiting'],
]

export const list = defineVerb({
  options: {
    state: text({
      flag: 'state',
      default: 'pending',
      group,
      doc: `${STATE_NAMES}; pending stands for waiting, deferred and in_flight, and finished needs keep_finished`,
      check: (value) =>
        stateIn(value) ? undefined : `must be ${STATE_NAMES}${stateAdvice(value)}`,
    }),
    where: withoutDefault(
      text({
        flag: 'where',
        default: '',
        group,
        doc: `only messages with this value in their JSON body: ${WHERE}; or those that match a filter, such as "json:/type in a,b*"`,
        check: (value) =>
          value === '' || parseWhere(value) ? undefined : `must be ${expectedWhere(value)}`,
      }),
    ),
    jobName: withoutDefault(
      text({ flag: 'name', default: '', group, doc: 'only jobs with this name' }),
    ),
    limit: integer({
      flag: 'limit',
      default: 20,
      min: 1,
      max: 1_000,
      group,
      doc: 'size of the page, up to 1000',
    }),
    after: withoutDefault(
      text({ flag: 'after', default: '', group, doc: 'continue where an earlier page has ended' }),
    ),
    ...clusterOptions,
  },
  args: channelArgs,
  examples: ['mail workers --state=delayed', 'mail workers --where=json:/customer=c7 --json'],
  notes: [
    'Messages are listed oldest first, or newest first if they are finished, by the id that they were published with if they have one. The exit code is 1 if the page is incomplete, because the search ran out of time or could not reach all messages.',
    'With `--json` each body is a string of up to 1 MiB: `body`, or `bodyBase64` if it is not UTF-8. A job may also have `progress`, `stopping`, and its whole `result` or a `resultError`.',
  ],
  async run(call) {
    const { topic, channel } = call.args
    const { state, where, jobName, limit, after, json } = call.options
    const options = { state: stateIn(state), where, jobName, limit, after }
    let isComplete = true
    let lines: string[] = []
    const isOk = await onCluster(
      call,
      async (admin) => {
        const maxBytes = json ? MAX_JSON_BODY_BYTES : undefined
        const page = await admin.listMessages(topic, channel, { ...options, maxBytes })
        const rest = page.next === undefined ? '' : `; for more, add --after=${page.next}`
        isComplete = page.complete
        lines = [...page.messages.flatMap(linesOf), counted(page.messages.length, 'message') + rest]
        return { ...page, messages: page.messages.map((one) => withJsonReports(withJsonBody(one))) }
      },
      () => lines,
    )
    return isOk && isComplete
  },
})

/** The web UI writes the states with a capital. */
function stateIn(word: string): ListMessagesOptions['state'] {
  return STATES.get(word.toLowerCase())
}

function stateAdvice(word: string): string {
  const state = OTHER_STATES.find(([names]) => names.test(word))?.[1]
  return state === undefined ? '' : `; for ${word}, write --state=${state}`
}

function linesOf(message: ListedMessage): string[] {
  const { id, publishId, attempts, body, error, headers } = message
  const facts = [stateOf(message), counted(attempts, 'attempt'), ...jobLabelsOf(headers)]
  return [
    `${chosenIdOf(publishId) ?? id}  ${facts.join(', ')}  ${previewOf(body)}`,
    ...(error?.split(/\r?\n/).map((line) => `    ${line}`) ?? []),
    ...reportLines(message),
  ]
}
