// `tsq cluster grow`

import type { Admin, AdminResult, GrowOptions } from '@tsq/admin/api'
import { defineOptions, duration, integer } from '@tsq/daemon'
import {
  argument,
  type Column,
  defineVerb,
  type Invocation,
  plain,
  print,
  repeated,
  tableLines,
  UsageError,
} from '@tsq/daemon/command'
import { problemsOfSettings } from '@tsq/nsqd'
import { formatSize } from '@tsq/protocol'

import { destructiveOptions, onCluster } from '../common/nodes.ts'
import { counted, printable, withProgress } from '../common/output.ts'
import { confirm, isInteractive } from '../common/safety.ts'
import { followsAnother, type GrowthPlan, planGrowth, type PlannedTopic } from './plan.ts'

/** nsqd waits for NATS and the other nodes before it answers. */
const REQUEST_TIMEOUT_MS = 30_000

const { wholeCluster: _always, ...connectionOptions } = destructiveOptions
const options = defineOptions({
  partitions: integer({
    flag: 'partitions',
    default: 1,
    min: 1,
    check: (partitions) => problemsOfSettings({ partitions }, 'topic')[0],
    doc: 'partition count for the topics that have none yet; a queue can have only one',
  }),
  maxPauseMs: duration({
    flag: 'max-pause',
    default: 5_000,
    min: 1,
    max: 3_600_000,
    doc: "how long a topic's publishes may wait for its ordered channels to drain",
  }),
  ...connectionOptions,
  nsqds: {
    ...connectionOptions.nsqds,
    doc: 'host:port of any nsqd of the cluster, or of its load balancer',
  },
})

type Call = Invocation<typeof options>
type Result = AdminResult & GrowthPlan & { readonly dryRun: boolean }

/** A topic with a problem may have messages on a node that has not answered. */
const ifKnown = ({ problems }: PlannedTopic, text: string): string =>
  problems.length === 0 ? text : '?'

const columns: readonly Column<PlannedTopic>[] = [
  { name: 'TOPIC', of: ({ name }) => name, isText: true },
  { name: 'REASON', of: ({ reason }) => reason, isText: true },
  { name: 'PENDING', of: (one) => ifKnown(one, String(one.messages)) },
  { name: 'TO COPY', of: (one) => ifKnown(one, formatSize(one.bytes - one.copiedBytes)) },
]

export const grow = defineVerb({
  options,
  args: { topic: repeated(argument('a topic to move; by default all that need partitions'), 0) },
  examples: ['--dry-run', '', '--partitions=6 clicks'],
  notes: [
    'It moves topics from the nodes of a running, replicated cluster into partitions, with their messages, ids, history, dead letters, records, settings and pauses. See [the guide](../../guides/run/growing.md).',
    'Without names it takes every queue, every topic that sets `order_by`, `dedupe_by`, `retain_for` or `keep_finished`, and the messages that a partitioned topic has outside its partitions. The other topics keep their messages where they are, and all nodes get their channels, settings and pauses.',
    'It checks all topics first. If a node is down, the nodes disagree on a setting or room is short, it changes nothing and exits with 1, as does a dry run. It then moves one topic at a time, while clients run. If you interrupt it, nsqd still finishes the current topic; repeat it for the rest. A topic that cannot have partitions, as when it is to get several and its channels differ in `order_by`, is left out, and the exit code is 1.',
    'One partition behaves as one node did. With more, the keys are fixed, a new channel inherits the order, priorities and `max_depth` count in each, and `max_per_key` on each node. An ordered topic gets one partition if it has delayed messages, dead letters or records, or a backlog that does not drain within `--max-pause`.',
  ],
  async run(call) {
    const follower = call.args.topic.find(followsAnother)
    if (follower !== undefined)
      throw new UsageError(`${follower} moves with the topic that it belongs to; name that instead`)
    return onCluster(
      { ...call, options: { ...call.options, wholeCluster: true } },
      (admin) => planAndMove(admin, call, call.args.topic),
      () => [],
      REQUEST_TIMEOUT_MS,
    )
  },
})

async function planAndMove(admin: Admin, call: Call, names: readonly string[]): Promise<Result> {
  const { partitions, maxPauseMs, dryRun, yes } = call.options
  const plan = await planGrowth(admin, names, { partitions, maxPauseMs })
  const result = {
    ok: plan.problems.length + plan.refusals.length === 0,
    nodes: [],
    failed: [],
    absent: [],
    dryRun,
    ...plan,
  }
  report(call, ...planLines(plan))
  for (const { name, partitions: count } of partitions > 1 ? plan.topics : []) {
    if (count > 0 && count !== partitions)
      call.warn(
        `${name} keeps its ${counted(count, 'partition')}; to change that, run "tsq topic set ${name} partitions=${partitions}"`,
      )
  }
  for (const text of plan.cautions) call.warn(printable(`warning: ${text}`))
  for (const problem of [...plan.refusals, ...plan.problems]) call.warn(printable(problem))
  const count = plan.topics.filter(({ isDone }) => !isDone).length
  if (dryRun || plan.problems.length > 0 || count + plan.shared.length === 0) {
    report(call, `${dryRun ? 'dry run: ' : ''}nothing was changed`)
    return result
  }
  if (count > 0 && !yes && isInteractive()) {
    const final =
      call.options.partitions > 1
        ? 'Several partitions make order_by, dedupe_by and dedupe_count final. '
        : ''
    await confirm(`${final}Partition ${counted(count, 'topic')}?`)
  }
  return { ...result, ...(await move(admin, call, plan)) }
}

/** A topic that fails does not keep the others from moving. */
async function move(
  admin: Admin,
  call: Call,
  plan: GrowthPlan,
): Promise<GrowthPlan & { ok: boolean }> {
  const topics = [...plan.topics]
  const warnings = [...plan.warnings]
  const problems: string[] = []
  const fail = (name: string, message: string): void => {
    problems.push(`${name}: ${message}`)
    call.warn(printable(`${name}: ${message}`))
  }
  for (const [i, topic] of plan.topics.entries()) {
    if (topic.isDone) continue
    const { name } = topic
    const wanted: GrowOptions = {
      partitions: topic.partitions === 0 ? call.options.partitions : undefined,
      maxPauseMs: call.options.maxPauseMs,
    }
    const result = await withProgress((show) =>
      admin.growTopic(name, {
        ...wanted,
        onProgress: ({ bytes, copiedBytes }) =>
          show({ topic: name, doneBytes: copiedBytes, totalBytes: bytes }),
      }),
    )
    warnings.push(...result.warnings)
    for (const { partitions } of result.nodes) {
      topics[i] = { ...topic, isDone: true, partitions, copiedBytes: topic.bytes }
      report(call, `${name}: OK, ${counted(partitions, 'partition')}`)
    }
    for (const { message } of result.failed) fail(name, message)
  }
  const left = topics.filter(({ isDone }) => !isDone).map(({ name }) => name)
  for (const name of plan.shared) {
    const { failed } = await admin.growTopic(name, { partitions: 0 })
    for (const { message } of failed) fail(name, message)
    if (failed.length > 0) left.push(name)
  }
  if (left.length > 0) call.warn(`not finished: ${left.join(', ')}; repeat the command`)
  return { ...plan, ok: left.length + plan.refusals.length === 0, topics, warnings, problems }
}

function planLines({ topics, skipped, shared, refusals, problems }: GrowthPlan): string[] {
  const moving = topics.filter(({ isDone }) => !isDone)
  const done = topics.filter(({ isDone }) => isDone).map(({ name }) => name)
  const lines = moving.length === 0 ? [] : tableLines(columns, moving, plain)
  if (topics.length + refusals.length + problems.length === 0)
    lines.push('no topic needs partitions')
  if (done.length > 0) lines.push(`already in partitions: ${done.join(', ')}`)
  if (skipped.length > 0)
    lines.push(`left on their nodes, unless you name them: ${skipped.join(', ')}`)
  if (shared.length > 0)
    lines.push(`all nodes get the channels, settings and pauses of: ${shared.join(', ')}`)
  return lines
}

function report(call: Call, ...lines: readonly string[]): void {
  if (!call.options.json && lines.length > 0) print(...lines.map(printable))
}
