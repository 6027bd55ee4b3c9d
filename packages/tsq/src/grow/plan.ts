// Which topics `tsq cluster grow` moves into partitions, and what prevents that. It changes nothing.

import type { Admin, AdminResult, EffectiveSettings, GrowOptions, Growth } from '@tsq/admin/api'
import { formatSize, isEphemeralName, isRecordTopic } from '@tsq/protocol'

/** The settings that need partitions to hold across a cluster, with the reason that the plan shows. */
const REASONS = {
  track_ids: 'queue',
  order_by: 'order',
  dedupe_by: 'ids',
  retain_for: 'history',
  keep_finished: 'records',
  partitions: 'partitioned',
}
const OFF = new Set(['', 'off', 'no', '0', '0s'])

export interface PlannedTopic extends Growth {
  readonly name: string
  readonly reason: string
  /** The nsqd that has answered for the cluster. */
  readonly node: string
}

export interface GrowthPlan {
  readonly topics: readonly PlannedTopic[]
  /** The topics that need no partitions. */
  readonly skipped: readonly string[]
  /** The topics that stay on their nodes, and whose channels, settings or pauses the other nodes get. */
  readonly shared: readonly string[]
  /** Why topics that need partitions cannot have them. That does not stop the others. */
  readonly refusals: readonly string[]
  /** What will differ from one node. */
  readonly cautions: readonly string[]
  readonly problems: readonly string[]
  readonly warnings: readonly string[]
}

type Selection = Pick<GrowthPlan, 'skipped' | 'warnings'> & {
  readonly reasons: ReadonlyMap<string, string>
}

/** Whether nsqd fills the topic with dead letters or records. It moves with the topic that they are from. */
export function followsAnother(topic: string): boolean {
  return topic.endsWith('.dead') || isRecordTopic(topic)
}

/** @param names empty for every topic that needs partitions. @throws if a node that may have one does not answer. */
export async function planGrowth(
  admin: Admin,
  names: readonly string[],
  options: GrowOptions,
): Promise<GrowthPlan> {
  const { reasons, skipped, warnings }: Selection =
    names.length > 0
      ? { reasons: new Map(names.map((name) => [name, 'named'])), skipped: [], warnings: [] }
      : await selectTopics(admin)
  const topics: PlannedTopic[] = []
  const problems: string[] = []
  const refusals = new Map<string, string>()
  const cautions: string[] = []
  for (const [name, reason] of reasons) {
    const {
      nodes,
      failed,
      warnings: notes,
    } = await admin.growTopic(name, { ...options, dryRun: true })
    if (names.length === 0 && failed[0]?.code === 'INVALID_SETTING') {
      refusals.set(name, `${name} cannot move: ${failed[0].message}`)
      continue
    }
    if (nodes[0]?.isDone === false) cautions.push(...notes)
    topics.push(...nodes.map((growth) => ({ name, reason, ...growth })))
    const texts = [...failed.map(({ message }) => message), ...nodes.flatMap((one) => one.problems)]
    problems.push(...texts.map((text) => `${name}: ${text}`))
  }
  // A node's replica stream gives up its copy of a topic only some time after the move.
  const needed = topics.reduce((sum, { bytes, copiedBytes }) => sum + bytes - copiedBytes, 0)
  const free = topics.at(-1)?.freeBytes ?? Infinity
  if (needed > free && topics.length > 1) {
    problems.push(
      `the topics need ${formatSize(needed)} together, and NATS has ${formatSize(free)} free; give it more room, or name a few topics at a time`,
    )
  }
  const shared: string[] = []
  for (const name of [...skipped, ...refusals.keys()]) {
    const { nodes, failed } = await admin.growTopic(name, { partitions: 0, dryRun: true })
    // The topic is not replicated, so it belongs to its nodes.
    if (failed[0]?.code === 'INVALID_SETTING') continue
    const causes = [
      ...failed.map(({ message }) => message),
      ...nodes.flatMap((one) => one.problems),
    ]
    cautions.push(...causes.map((cause) => `${name} is not the same on all nodes: ${cause}`))
    if (causes.length === 0 && nodes[0]?.isDone === false) shared.push(name)
  }
  return { topics, skipped, shared, refusals: [...refusals.values()], cautions, problems, warnings }
}

async function selectTopics(admin: Admin): Promise<Selection> {
  const { topics, warnings } = complete(await admin.listTopics())
  const reasons = new Map<string, string>()
  const skipped: string[] = []
  for (const { name } of topics) {
    if (isEphemeralName(name) || followsAnother(name)) continue
    const reason = reasonFor(name, complete(await admin.topicSettings(name)).nodes)
    if (reason === undefined) skipped.push(name)
    else reasons.set(name, reason)
  }
  // Otherwise the dry runs report an absent node, which is only a warning here.
  if (reasons.size === 0 && warnings.length > 0) throw cannotTell(warnings)
  return { reasons, skipped, warnings }
}

function reasonFor(topic: string, nodes: readonly EffectiveSettings[]): string | undefined {
  if (nodes.some(({ damaged }) => damaged))
    throw cannotTell([`the settings of ${topic} are damaged`])
  const scopes = nodes.flatMap(({ settings, own, from, channels }) => {
    // Every topic deduplicates by default. Only one that asks for it relies on that across nodes.
    const isStated = 'dedupe_by' in own || 'dedupe_by' in from
    return [isStated ? settings : { ...settings, dedupe_by: 'off' }, ...Object.values(channels)]
  })
  const isOn = (setting: string): boolean => scopes.some((one) => !OFF.has(one[setting] ?? ''))
  return Object.entries(REASONS).find(([setting]) => isOn(setting))?.[1]
}

/** One discovery address is enough, as after the loss of a machine: nsqd checks itself that no node with messages is missing. */
function complete<R extends AdminResult>(result: R): R {
  const { nodes, failed, warnings } = result
  const causes = failed.map(({ node, message }) => `${node}: ${message}`)
  const isSpare = failed.every(({ kind, code }) => kind === 'nsqlookupd' && code === 'UNREACHABLE')
  if (!result.ok && (!isSpare || nodes.length === 0)) throw cannotTell(causes)
  return { ...result, warnings: [...warnings, ...causes.map((cause) => `skipped ${cause}`)] }
}

function cannotTell(causes: readonly string[]): Error {
  return new Error(
    `cannot tell which topics need partitions, so nothing was changed: ${causes.join('; ')}`,
  )
}
