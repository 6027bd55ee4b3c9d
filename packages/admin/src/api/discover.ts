// Finds the nodes that an operation of Admin must reach.

import { httpAddressOf, type NodeInfo, registeredNodesIn } from '../node-info.ts'
import { refuseOlderNodes } from '../oldest-release.ts'
import { readAs } from '../responses/fields.ts'
import { DEPARTED } from '../responses/nodes.ts'
import { type Getter, Survey, valuesOf } from '../survey.ts'
import type { Servers } from './arguments.ts'
import { AdminError } from './error.ts'
import { missedNodes } from './missed-nodes.ts'
import { membersIn, withoutTakenOver } from './taken-over.ts'
import { describeFailures, type Discovered, statsParams } from './transport.ts'

/** A name that no topic can have. With it, `/stats` reports on the node alone. */
export const NO_TOPIC = '*'

/** The nsqds that have the topic, or all of them. @throws {AdminError} `UNREACHABLE`, `NOT_SUPPORTED` */
export async function discover(
  api: Getter,
  { lookupds, nsqds }: Servers,
  topic: string | undefined,
): Promise<Discovered> {
  const survey = new Survey(api)
  const hasLookupds = lookupds.length > 0
  const { nodes, warnings } = hasLookupds
    ? await registeredNodes(survey, lookupds, topic ?? NO_TOPIC)
    : { nodes: [], warnings: [] }
  const asked = hasLookupds ? [...new Set(nodes.map(httpAddressOf))] : nsqds
  // Each node is asked, because nsqlookupd hides tombstoned nodes and learns of new topics late.
  // Every call begins with this, so it asks for no channels and no other topics. NSQ's nsqd ignores the first.
  const params = { ...statsParams(topic ?? NO_TOPIC), include_channels: 'false' }
  const answers = await survey.stats(asked, params, (stats) => ({
    found: stats.topics?.find((one) => one.topic_name === topic),
    replication: stats.replication,
    reconnected: stats.reconnected_lookupds ?? 0,
    down: hasLookupds ? (stats.gossip?.absent ?? []) : [],
  }))

  // The failure of an nsqd that has not registered the topic does not affect the operation.
  const registering = new Set(
    nodes.filter(({ topics }) => topics?.some((one) => one.topic === topic)).map(httpAddressOf),
  )
  // The nodes of a replicated topic report which of them are missing, so one nsqlookupd is enough.
  const copies = valuesOf(answers).flatMap(({ found }) => found ?? [])
  const isReplicated = copies.length > 0 && copies.every((one) => one.replicated === true)
  const failed = survey.failed.filter(({ node, kind }) =>
    kind === 'nsqlookupd'
      ? !isReplicated
      : topic === undefined || !hasLookupds || registering.has(node),
  )
  for (const { node, kind, message } of isReplicated ? survey.failed : []) {
    if (kind === 'nsqlookupd') warnings.push(`skipped nsqlookupd ${node}: ${message}`)
  }
  const reports = answers.map(({ value }) => value.replication)
  const mayBeLocal =
    copies.length > 0 ? !isReplicated : reports.some((one) => one?.replicated_topics !== undefined)
  const missed = missedNodes(reports, mayBeLocal).filter(
    ({ node }) => !failed.some((one) => one.node === node),
  )
  const hasCrashed = valuesOf(answers).some(
    ({ down, replication }) => down.length > 0 && replication === undefined,
  )
  const responding = lookupds.filter((one) => !survey.failed.some(({ node }) => node === one))
  const remembered = hasCrashed ? await rememberedNodes(api, responding) : undefined
  for (const { down, replication } of valuesOf(answers)) {
    for (const { node } of down.filter((one) => !asked.includes(one.node))) {
      if (replication === undefined) {
        // Gossip knows neither the node's topics nor whether it was forgotten. Where discovery
        // does, `departed.ts` decides what the node means for a topic.
        if (remembered !== undefined && (topic !== undefined || !remembered.has(node))) continue
        const message = 'gossip reports this node as down'
        failed.push({ node, kind: 'nsqd', code: 'UNREACHABLE', message })
      } else if (!missed.some((one) => one.node === node)) {
        // With replication another node takes over a failed node's messages, and the failed one
        // may never return.
        warnings.push(`${node} is down and was not contacted`)
      }
    }
  }

  const wanted = answers.filter(({ value }) => topic === undefined || value.found !== undefined)
  const addresses = wanted.map(({ source }) => source)
  await refuseOlderNodes(api, addresses)
  const unlisted = wanted.filter(({ value }) => value.found?.unlisted).map(({ source }) => source)
  const replicated = answers.filter(({ value }) => value.replication).map(({ source }) => source)
  const members = membersIn(reports)
  const fleet = { asked, replicated, members, failed: survey.failed.map(({ node }) => node) }
  const discovered = {
    addresses,
    failed,
    warnings,
    missed,
    // Addresses may differ between Admin and the nodes, so only a surplus proves that one has run throughout.
    mayBeIncomplete:
      hasLookupds && valuesOf(answers).some(({ reconnected }) => reconnected >= responding.length),
    hasReplication: replicated.length > 0,
    isPartitioned: copies.some((one) => one.partitions !== undefined),
    isExempt: copies.some((one) => one.replicated === false),
    unlisted,
    fleet,
  }
  // A node that the caller has named must respond.
  return hasLookupds && discovered.isPartitioned
    ? withoutTakenOver(api, discovered, topic!)
    : discovered
}

/** The nodes that have left and are not forgotten. Undefined if no nsqlookupd keeps such a list. */
async function rememberedNodes(
  api: Getter,
  lookupds: readonly string[],
): Promise<Set<string> | undefined> {
  const lists = await new Survey(api).askLookupds(
    lookupds,
    '/departed',
    {},
    (json) => readAs(DEPARTED, json).departed,
  )
  if (lists.length === 0) return undefined
  return new Set(valuesOf(lists).flatMap((list) => list.flatMap((one) => one?.node ?? [])))
}

/** @throws {AdminError} `UNREACHABLE` if no nsqlookupd responds. */
async function registeredNodes(
  survey: Survey,
  lookupds: readonly string[],
  topic: string,
): Promise<{ nodes: NodeInfo[]; warnings: string[] }> {
  const answers = await survey.askLookupds(
    lookupds,
    '/nodes',
    { only_topic: topic },
    registeredNodesIn,
  )
  if (answers.length === 0) {
    const { failed } = survey
    const result = { ok: false, nodes: [], failed, absent: [], warnings: [] }
    const message = `failed to query any nsqlookupd: ${describeFailures(failed)}`
    throw new AdminError('UNREACHABLE', message, result)
  }
  const warnings = answers
    .filter(({ value }) => value.leftOut > 0)
    .map(({ source, value }) => `${source}: ignored ${value.leftOut} invalid nsqd registrations`)
  return { nodes: answers.flatMap(({ value }) => value.nodes), warnings }
}
