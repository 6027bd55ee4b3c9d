// Brings a cluster to a topology, with an operator's ordinary calls. See ADR 88.

import { Admin, type AdminOptions } from '@tsq/admin/api'
import { asError } from '@tsq/protocol'

import { checkPlan, fitToCluster, lossesOf } from './checks.ts'
import { type Change, labelOf, makePlan, type Plan, settingsOf } from './plan.ts'
import { RunningCluster } from './running.ts'
import { definitionOf } from './schedules.ts'
import { changeLines, extraLine } from './text.ts'
import type { Topology } from './topology.ts'

/** Partitioning waits for NATS and the other nodes. */
export const REQUEST_TIMEOUT_MS = 65_000

export interface CheckedPlan extends Plan {
  /** The file's, without what this cluster has no use for. */
  readonly topology: Topology
  readonly notes: readonly string[]
  /** The messages that it would discard, in words. */
  readonly losses: readonly string[]
}

/** Changes nothing. @throws if the cluster cannot be read, or would refuse a change. */
export async function prepare(cluster: RunningCluster, file: Topology): Promise<CheckedPlan> {
  const { topology, notes } = await fitToCluster(cluster, file)
  const plan = await makePlan(cluster, topology)
  await checkPlan(cluster, topology, plan)
  return { ...plan, topology, notes, losses: await lossesOf(cluster, plan) }
}

/** Makes the changes, and then compares again. @throws at the first that fails, or if a difference remains. */
export async function carryOut(cluster: RunningCluster, plan: CheckedPlan): Promise<void> {
  if (plan.changes.length === 0) return
  await makeChanges(cluster, plan.topology, plan)
  let rest = await makePlan(cluster, plan.topology)
  // Partitioning a topic removes the order_by of its channels, which the file may state.
  if (rest.changes.length > 0 && plan.changes.some((one) => 'partitions' in settingsOf(one))) {
    await makeChanges(cluster, plan.topology, rest)
    rest = await makePlan(cluster, plan.topology)
  }
  if (rest.changes.length === 0) return
  const lines = rest.changes.flatMap(changeLines)
  throw new Error(['the changes were made, but the cluster still differs:', ...lines].join('\n'))
}

/** For `tsq up` and `openBroker`, which have nobody to ask. Returns the warnings. */
export async function applyAtStart(options: AdminOptions, topology: Topology): Promise<string[]> {
  using admin = new Admin({ ...options, allowPartial: true, requestTimeoutMs: REQUEST_TIMEOUT_MS })
  const cluster = new RunningCluster(admin)
  const plan = await prepare(cluster, topology)
  await carryOut(cluster, plan)
  const leftOver = plan.extras.filter(({ setting }) => setting !== undefined).map(extraLine)
  return [...allWarnings(cluster, topology), ...plan.losses, ...leftOver]
}

/** nsqd repeats some of the file's warnings, without their place. */
export function allWarnings(cluster: RunningCluster, { warnings }: Topology): string[] {
  const further = [...cluster.warnings].filter(
    (text) => !warnings.some((one) => one.endsWith(text)),
  )
  return [...warnings, ...further]
}

async function makeChanges(
  cluster: RunningCluster,
  { topics, schedules }: Topology,
  plan: Plan,
): Promise<void> {
  const { admin } = cluster
  for (const { name: topic } of topics) {
    const changes = plan.changes.filter((one) => one.kind !== 'schedule' && one.topic === topic)
    const channels = changes.filter((one) => one.kind === 'channel')
    await inTurn(
      changes.filter(({ kind }) => kind === 'topic'),
      (change) =>
        cluster.complete(
          change.values.length === 0
            ? admin.createTopic(topic)
            : admin.setTopicSettings(topic, settingsOf(change)),
        ),
    )
    // The first channel takes the messages that have waited in the topic. The others must get them
    // too, so they copy it, and do so before it has a filter.
    let isFirst = !plan.running.get(topic)?.channels.length
    let backlog: string | undefined
    await inTurn(
      channels.filter(({ action }) => action === 'create'),
      async ({ channel, from = backlog }) => {
        if (from !== undefined)
          await cluster.complete(admin.createChannel(topic, channel, { from }), 'CHANNEL_EXISTS')
        // With a position, this completes a channel that some nodes had already.
        const { messages } = await cluster.complete(admin.createChannel(topic, channel))
        if (isFirst && messages > 0) backlog = `channel:${channel}`
        isFirst = false
      },
    )
    await inTurn(
      channels.filter(({ values }) => values.length > 0),
      (change) =>
        cluster.complete(admin.setChannelSettings(topic, change.channel, settingsOf(change))),
    )
  }
  // Last, so that their first messages find all channels.
  await inTurn(
    plan.changes.filter((one) => one.kind === 'schedule'),
    ({ schedule }) =>
      cluster.complete(admin.setSchedule(schedule, definitionOf(schedules.get(schedule)!))),
  )
}

async function inTurn<C extends Change>(
  changes: readonly C[],
  make: (change: C) => Promise<unknown>,
): Promise<void> {
  for (const change of changes) {
    await make(change).catch((cause: unknown) => {
      const advice = 'The earlier changes stay; applying the file again continues from there'
      throw new Error(`${labelOf(change)}: ${asError(cause).message}. ${advice}`, { cause })
    })
  }
}
