// `tsq cluster grow`

import type { Admin, AdminResult } from '@tsq/admin/api'
import { previewCount } from '@tsq/admin/changes'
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
    doc: 'partition count for the named topics that have one; a queue can have only one',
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
  { name: 'PENDING', of: (one) => ifKnown(one, String(one.messages)) },
  { name: 'TO COPY', of: (one) => ifKnown(one, formatSize(one.bytes - one.copiedBytes)) },
]

export const grow = defineVerb({
  options,
  args: { topic: repeated(argument('a topic to wait for; by default all replicated ones'), 0) },
  examples: ['--dry-run', '', '--partitions=6 clicks'],
  notes: [
    'The nodes move the logs of a replicated topic to its leader by themselves, as when a single node joins a cluster. This command starts that at once, shows the progress, and ends when all have moved. See [the guide](../../guides/run/growing.md).',
    'It checks all topics first. If a node is down, the nodes disagree on a setting or room is short, it says so and exits with 1, as does a dry run. You can interrupt and repeat it.',
    'With `--partitions` it then raises the count of the named topics, as `tsq topic set` does.',
  ],
  async run(call) {
    const follower = call.args.topic.find(followsAnother)
    if (follower !== undefined)
      throw new UsageError(`${follower} moves with the topic that it belongs to; name that instead`)
    if (call.options.partitions > 1 && call.args.topic.length === 0)
      throw new UsageError('name the topics that are to get several partitions')
    return onCluster(
      { ...call, options: { ...call.options, wholeCluster: true } },
      (admin) => planAndMove(admin, call, call.args.topic),
      () => [],
      REQUEST_TIMEOUT_MS + (call.options.partitions > 1 ? call.options.maxPauseMs : 0),
    )
  },
})

async function planAndMove(admin: Admin, call: Call, names: readonly string[]): Promise<Result> {
  const { partitions, dryRun, yes } = call.options
  const plan = await planGrowth(admin, names)
  const ok = plan.problems.length === 0
  const result = { ok, nodes: [], failed: [], absent: [], dryRun, ...plan }
  report(call, ...planLines(plan))
  for (const problem of plan.problems) call.warn(printable(problem))
  const raised = partitions > 1 ? await announceCounts(admin, call, plan.topics) : []
  if (dryRun || !ok || (raised.length === 0 && plan.topics.every(({ isDone }) => isDone))) {
    report(call, `${dryRun ? 'dry run: ' : ''}nothing was changed`)
    return result
  }
  if (raised.length > 0 && !yes && isInteractive())
    await confirm(`Give ${counted(raised.length, 'topic')} ${partitions} partitions?`)
  return { ...result, ...(await move(admin, call, plan, raised)) }
}

/** Says what `--partitions` means for each topic. Returns the names of those whose count it raises. */
async function announceCounts(
  admin: Admin,
  call: Call,
  topics: readonly PlannedTopic[],
): Promise<string[]> {
  const wanted = call.options.partitions
  const raised: string[] = []
  for (const { name, partitions } of topics) {
    if (partitions <= 1) {
      const { final } = await previewCount(admin, name, { partitions: String(wanted) })
      if (final !== undefined) call.warn(printable(`note: ${name}: ${final}`))
      raised.push(name)
    } else if (partitions !== wanted) {
      call.warn(
        `${name} keeps its ${partitions} partitions; to change that, run "tsq topic set ${name} partitions=${wanted}"`,
      )
    }
  }
  return raised
}

/** A topic that fails does not keep the others from moving. */
async function move(
  admin: Admin,
  call: Call,
  plan: GrowthPlan,
  raised: readonly string[],
): Promise<GrowthPlan & { ok: boolean }> {
  const { partitions, maxPauseMs } = call.options
  const topics = [...plan.topics]
  const warnings = [...plan.warnings]
  const problems: string[] = []
  const succeeded = (name: string, { ok, failed, warnings: notes }: AdminResult): boolean => {
    warnings.push(...notes)
    for (const message of new Set(failed.map((one) => one.message))) {
      problems.push(`${name}: ${message}`)
      call.warn(printable(`${name}: ${message}`))
    }
    return ok
  }
  for (const [i, topic] of plan.topics.entries()) {
    const { name } = topic
    const isRaised = raised.includes(name)
    if (topic.isDone && !isRaised) continue
    const moved = await withProgress((show) =>
      admin.growTopic(name, {
        maxPauseMs,
        onProgress: ({ bytes, copiedBytes }) =>
          show({ topic: name, doneBytes: copiedBytes, totalBytes: bytes }),
      }),
    )
    if (!succeeded(name, moved)) continue
    const count = moved.nodes[0]!.partitions
    topics[i] = { ...topic, isDone: true, partitions: count, copiedBytes: topic.bytes }
    if (isRaised) {
      if (!succeeded(name, await admin.setTopicSettings(name, { partitions }, { maxPauseMs })))
        continue
      topics[i] = { ...topics[i], partitions }
    }
    report(call, `${name}: OK${isRaised ? `, ${partitions} partitions` : ''}`)
  }
  if (problems.length > 0) call.warn('not finished; remove the cause, and repeat the command')
  return { ok: problems.length === 0, topics, warnings, problems }
}

function planLines({ topics }: GrowthPlan): string[] {
  const moving = topics.filter(({ isDone }) => !isDone)
  const lines = moving.length === 0 ? [] : tableLines(columns, moving, plain)
  const done = topics.length - moving.length
  return done === 0 ? lines : [...lines, `nothing is left to move of ${counted(done, 'topic')}`]
}

function report(call: Call, ...lines: readonly string[]): void {
  if (!call.options.json && lines.length > 0) print(...lines.map(printable))
}
