// Brings a cluster to a topology, with an operator's ordinary calls. See docs/dev/deployment.md#the-topology-file.

import { Admin, type AdminOptions } from '@tsq/admin/api'

import { warnOfAttempts } from './attempts.ts'
import { makeChanges, repartitions } from './changes.ts'
import { checkPlan, fitToCluster, isReadOnly } from './checks.ts'
import { type Loss, lossLine, withoutLoss } from './loss.ts'
import { lossesOf } from './losses.ts'
import { pauseNotes, warnOfLateStarts } from './notes.ts'
import { PartitionsUnchanged } from './partitions.ts'
import { makePlan, type Plan } from './plan.ts'
import { RunningCluster } from './running.ts'
import { changeLines, extraLine } from './text.ts'
import type { Topology } from './topology.ts'

/** Partitioning waits for NATS and the other nodes. */
export const REQUEST_TIMEOUT_MS = 65_000

export interface CheckedPlan extends Plan {
  /** The file's, without what this cluster has no use for. */
  readonly topology: Topology
  readonly notes: readonly string[]
  readonly losses: readonly Loss[]
}

/** Changes nothing. @throws if the cluster cannot be read, or would refuse a change. */
export async function prepare(
  cluster: RunningCluster,
  file: Topology,
  isDryRun = false,
): Promise<CheckedPlan> {
  const { topology, notes } = await fitToCluster(cluster, file)
  const plan = await makePlan(cluster, topology)
  await warnOfAttempts(cluster, topology, plan)
  if (isDryRun && (await isReadOnly(cluster, plan))) {
    notes.push(
      'the changes were not checked for refusals or losses, which needs the permission "declare"',
    )
    return { ...plan, topology, notes, losses: [] }
  }
  // With its partitions, so that a laptop refuses what a cluster would.
  await checkPlan(cluster, file, plan)
  notes.push(...(await pauseNotes(cluster, plan)))
  for (const topic of plan.toCopy)
    notes.push(
      `topic ${topic}: not every node has it yet; applying to the whole cluster gives them its settings`,
    )
  await warnOfLateStarts(cluster, topology, plan)
  const losses = await lossesOf(cluster, plan)
  return { ...plan, topology, notes: [...notes, ...cluster.notes], losses }
}

/** Makes the changes, and then compares again. @throws at the first that fails, or if a difference remains. */
export async function carryOut(
  cluster: RunningCluster,
  plan: CheckedPlan,
  maxPauseMs?: number,
): Promise<void> {
  for (const topic of plan.toCopy) await cluster.complete(cluster.admin.setTopicSettings(topic, {}))
  if (plan.changes.length === 0) return
  await makeChanges(cluster, plan.topology, plan, maxPauseMs)
  let rest = await makePlan(cluster, plan.topology)
  // Partitioning a topic removes the order_by of its channels, which the file may state. An
  // ordered topic may also have got only one partition so far.
  if (rest.changes.length > 0 && plan.changes.some(repartitions)) {
    await makeChanges(cluster, plan.topology, rest, maxPauseMs)
    rest = await makePlan(cluster, plan.topology)
  }
  if (rest.changes.length === 0) return
  const lines = rest.changes.flatMap(changeLines)
  throw new Error(['the changes were made, but the cluster still differs:', ...lines].join('\n'))
}

/**
 * For `tsq up` and `openBroker`. They have nobody to ask, and may have been rolled back to an older
 * file, so they leave out what would discard messages. Returns the warnings.
 */
export async function applyAtStart(options: AdminOptions, topology: Topology): Promise<string[]> {
  using admin = new Admin({ ...options, allowPartial: true, requestTimeoutMs: REQUEST_TIMEOUT_MS })
  const cluster = new RunningCluster(admin, Boolean(options.authSecret))
  let plan = await prepare(cluster, topology)
  const leftOver = plan.extras.filter(({ setting }) => setting !== undefined).map(extraLine)
  const omitted: string[] = []
  // Each round removes a key from the topology, or makes it harmless.
  for (let [loss] = plan.losses; loss !== undefined; [loss] = plan.losses) {
    if (loss.keys.length === 0) throw new Error(lossLine(loss))
    const filter = loss.instead?.['filter']
    const outcome = filter === undefined ? 'is not applied' : `is applied as ${filter}`
    omitted.push(
      `${lossLine(loss)}, so ${loss.keys.join(' or ')} ${outcome}; to accept that, use "tsq apply --yes" or Admin`,
    )
    plan = await prepare(cluster, withoutLoss(plan.topology, loss))
  }
  await carryOut(cluster, plan).catch((error: unknown) => {
    // Consumers cannot catch up unless the servers start.
    if (!(error instanceof PartitionsUnchanged)) throw error
    omitted.push(error.message)
  })
  return [...allWarnings(cluster, topology), ...omitted, ...leftOver]
}

/**
 * nsqd repeats some of the file's warnings, without their place. It gets a filter in canonical form, which lacks the
 * quotes that mark a value as literal, so only the file's warnings about a filter count.
 */
export function allWarnings(cluster: RunningCluster, { warnings }: Topology): string[] {
  const fromNodes = [...cluster.warnings].filter((text) => !text.startsWith('filter='))
  const all = [...warnings, ...fromNodes]
  const placed = new Set(all.flatMap((text) => /^\[.*?\] (.*)/s.exec(text)?.[1] ?? []))
  return all.filter((text) => !placed.has(text))
}
