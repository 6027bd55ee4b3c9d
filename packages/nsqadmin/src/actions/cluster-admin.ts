// Connects nsqadmin to Admin, and converts Admin's results into the responses of nsqadmin's API.

import {
  type PartialResult,
  type ClusterInfo,
  departedWarnings,
  departureAges,
  httpAddressOf,
  missedNodes,
  type NodeResult,
  TRANSPORT,
  type Transport,
  warningMessage,
} from '@tsq/admin'
import { Admin, AdminError, type AdminResult, type NodeFailure } from '@tsq/admin/api'
import { HttpError } from '@tsq/daemon'

import type { Sampler } from '../sampler/sampler.ts'
import { nodeReports } from '../sampler/warnings.ts'

/** An Admin that finds and names nodes as the rest of nsqadmin does, and shares its connections. */
export function clusterAdmin(cluster: ClusterInfo, sampler: Sampler): Admin {
  const options = { allowPartial: true, [TRANSPORT]: transportOf(cluster, sampler) }
  return new Admin(options)
}

/** Names the nodes that a request misses because they have left discovery. Only without NATS. */
export async function notReached(
  cluster: ClusterInfo,
  sampler: Sampler,
  repair: 'repeat' | 'lists',
  topic?: string,
): Promise<readonly string[]> {
  return isReplicated(sampler) ? [] : departedWarnings(transportOf(cluster, sampler), repair, topic)
}

/** How long ago each node has left discovery; undefined if no nsqlookupd has answered. Only without NATS. */
export async function departures(
  cluster: ClusterInfo,
  sampler: Sampler,
): Promise<ReadonlyMap<string, number> | undefined> {
  if (isReplicated(sampler)) return new Map()
  const { ages, failed } = await departureAges(transportOf(cluster, sampler), cluster.lookupds)
  return failed.length === 0 ? ages : undefined
}

function isReplicated(sampler: Sampler): boolean {
  return nodeReports(sampler).some(({ replication }) => replication !== undefined)
}

function transportOf(cluster: ClusterInfo, sampler: Sampler): Transport {
  return {
    get lookupds() {
      return cluster.lookupds
    },
    reportsAbsentLookupds: true,
    async discover(topic) {
      const { value, warnings } = await (topic === undefined
        ? cluster.nodes()
        : cluster.topicNodes(topic))
      // Without nsqlookupd, a topic that no nsqd has does not exist.
      if (value.length === 0 && !cluster.hasLookupds) throw new HttpError(404, 'TOPIC_NOT_FOUND')
      const missed = await missedIn(cluster, sampler)
      const unlisted = topic === undefined ? [] : sampler.unlistedNodes(topic).map(httpAddressOf)
      const hasReplication = isReplicated(sampler)
      const addresses = value.map(httpAddressOf)
      return { addresses, failed: [], warnings, missed, hasReplication, unlisted }
    },
    request: (address, request) => cluster.api.request(address, request),
    close() {},
  }
}

/** The last sample lacks a node that has started since, so discovery has the last word. */
async function missedIn(cluster: ClusterInfo, sampler: Sampler): Promise<NodeFailure[]> {
  const missed = missedNodes(nodeReports(sampler).map(({ replication }) => replication))
  if (missed.length === 0) return missed
  const listed = new Set((await cluster.nodes()).value.map(httpAddressOf))
  return missed.filter(({ node }) => !listed.has(node))
}

/** Whether the nodes have said that they lack a topic or channel. */
export function isAbsence(error: unknown): error is AdminError & { result: AdminResult } {
  if (!(error instanceof AdminError) || error.result === undefined) return false
  return error.code === 'TOPIC_NOT_FOUND' || error.code === 'CHANNEL_NOT_FOUND'
}

/** As in NSQ's nsqadmin, a name that is missing on the nodes is a warning for each of them, not an error. */
export async function orAbsent<T>(work: Promise<AdminResult<T>>): Promise<AdminResult<T>> {
  try {
    return await work
  } catch (error) {
    if (!isAbsence(error)) throw error
    return { ...error.result, nodes: [] }
  }
}

/** @param counts the numbers to report for a node that succeeded. */
export function nodeResults<Result extends AdminResult>(
  result: Result,
  counts?: (node: Result['nodes'][number]) => Pick<NodeResult, 'count' | 'skipped'>,
): PartialResult<NodeResult[]> {
  const done = result.nodes.map((one): NodeResult => ({
    node: one.node,
    kind: 'nsqd',
    ok: true,
    ...counts?.(one),
  }))
  const failed = problemsOf(result).map(({ node, kind, message }) => ({
    node,
    kind,
    ok: false,
    error: message,
  }))
  return { value: [...done, ...failed], warnings: warningsOf(result) }
}

/** The `message` of a read. `/api/features` already names the nodes that lack a feature. */
export function messageOf(result: AdminResult): string {
  return warningMessage(warningsOf({ ...result, failed: result.failed.filter(isSupported) }))
}

function warningsOf(result: AdminResult): string[] {
  const lines = problemsOf(result).map(({ message }) => message)
  return [...result.warnings, ...(lines.length === 0 ? [] : [lines.join('\n')])]
}

function problemsOf({ failed, absent }: AdminResult): NodeFailure[] {
  return [...failed, ...absent.filter(isSupported)]
}

function isSupported({ code }: NodeFailure): boolean {
  return code !== 'NOT_SUPPORTED'
}
