// Findings about each NATS server. A node may monitor only the server on its own machine, so the nodes' reports are combined.

import { formatSize } from '@tsq/protocol'

import type { CatchUp, NatsServerSnapshot } from '../responses/stats/index.ts'
import { finding, type Finding, listed, notChecked } from './finding.ts'
import type { NodeReport } from './report.ts'
import { certificateFindings, isAlmostFull } from './resources.ts'
import { natsSpaceAdvice } from './space.ts'

type Nodes = readonly Pick<NodeReport, 'replication'>[]

/** The latest report of each server, preferably from its monitoring port. */
export function natsServersOf(nodes: Nodes): NatsServerSnapshot[] {
  const reports = nodes
    .flatMap(({ replication }) => replication?.nats?.servers ?? [])
    .toSorted(
      (a, b) =>
        Number(a.synced === undefined) - Number(b.synced === undefined) ||
        (a.age_ms ?? Number.MAX_VALUE) - (b.age_ms ?? Number.MAX_VALUE),
    )
  return Array.from(Map.groupBy(reports, ({ name }) => name).values(), ([best]) => best!).toSorted(
    (a, b) => a.name.localeCompare(b.name),
  )
}

/** Combines the nodes' tests of whether NATS has caught up. Undefined if no node has made one. */
export function catchUpOf(nodes: Nodes): CatchUp | undefined {
  const tests = nodes.flatMap(({ replication }) => replication?.diagnosis?.catch_up ?? [])
  if (tests.length === 0) return undefined
  const error = tests.find((one) => one.error !== undefined)?.error
  const behind = [...new Set(tests.flatMap((one) => one.behind))].toSorted()
  return { behind, ...(error !== undefined && { error }) }
}

/** The server that those tests single out. During an election every server says that it is not current, which blames none. */
export function laggingServerOf(nodes: Nodes): string | undefined {
  const { behind = [], error } = catchUpOf(nodes) ?? {}
  return behind.length === 1 && error === undefined ? behind[0] : undefined
}

/** Notices, since one test shows only a moment, and a shared server may be behind on the streams of another application. */
export function catchUpFindings(nodes: Nodes): Finding[] {
  const server = laggingServerOf(nodes)
  if (server !== undefined) {
    const cause = `NATS has not caught up on ${server}.`
    return [
      finding('NATS_SERVER_MISSING', { level: 'notice', cause, advice: 'behind', servers: server }),
    ]
  }
  const { behind = [], error } = catchUpOf(nodes) ?? {}
  if (behind.length === 0 && error === undefined) return []
  const why = error ?? `${listed(behind)} have not confirmed it`
  return [notChecked('whether the NATS servers have caught up', `${why}.`)]
}

export function natsFindings(nodes: readonly NodeReport[]): Finding[] {
  const servers = natsServersOf(nodes)
  const found: Finding[] = []
  const unsynced = servers.filter(({ synced }) => synced === false)
  if (unsynced.length > 0) {
    found.push(
      finding('NATS_NOT_SYNCING', {
        cause: `NATS does not sync before it acknowledges on ${namesOf(unsynced)}, so a power cut can lose acknowledged messages. Nodes that monitor such a server refuse publishes.`,
        advice: 'sync',
      }),
    )
  }
  const old = servers.filter((server) => server.required_version !== undefined)
  if (old.length > 0) {
    found.push(
      finding('NATS_TOO_OLD', {
        cause: `NATS is too old on ${listed(old.map(({ name, version }) => `${name} (${version})`))}, and can lose acknowledged messages.`,
        advice: 'upgrade',
        version: old[0]!.required_version!,
      }),
    )
  }
  const tight = servers.filter((one) =>
    isAlmostFull(one.storage_free_bytes, one.storage_limit_bytes),
  )
  if (tight.length > 0 && !nodes.some(({ replication }) => replication?.state === 'full')) {
    found.push(
      finding('NATS_ALMOST_FULL', {
        cause: `NATS has little storage left on ${listed(tight.map((one) => `${one.name} (${formatSize(one.storage_free_bytes!)})`))}.`,
        ...natsSpaceAdvice(nodes),
      }),
    )
  }
  const certificates = servers.flatMap(({ name, certificate_expires_in_ms: leftMs }) =>
    leftMs === undefined ? [] : [{ owner: name, leftMs }],
  )
  return [
    ...found,
    ...neededServerFindings(nodes),
    ...certificateFindings('The NATS certificate', certificates, 'nats'),
    ...uncheckedFindings(nodes, servers),
  ]
}

/** The nodes do without one server whose disk other data has filled, but only while the two others run. */
function neededServerFindings(nodes: Nodes): Finding[] {
  if (nodes.some(({ replication }) => replication?.state === 'full')) return []
  const needed = nodes
    .flatMap(({ replication }) => replication?.nats?.servers ?? [])
    .filter((server) => server.refusal_if_stopped !== undefined)
  if (needed.length === 0) return []
  const names = [...new Set(needed.map(({ name }) => name))].toSorted().join(' or ')
  const cause = `Publishes will be refused if ${names} stops: ${needed[0]!.refusal_if_stopped}.`
  return [finding('NATS_ALMOST_FULL', { level: 'warning', cause, advice: 'room' })]
}

function namesOf(servers: readonly NatsServerSnapshot[]): string {
  return listed(servers.map(({ name }) => name))
}

function uncheckedFindings(nodes: Nodes, servers: readonly NatsServerSnapshot[]): Finding[] {
  const replicating = nodes.flatMap(({ replication }) => replication ?? [])
  if (replicating.length === 0) return []
  const reports = replicating.flatMap(({ nats }) => nats ?? [])
  if (reports.length === 0) return [notChecked('the NATS servers', 'No nsqd is connected to them.')]
  const found: Finding[] = []
  const unmonitored = servers.filter(({ synced }) => synced === undefined)
  if (unmonitored.length > 0) {
    const errors = [...new Set(reports.flatMap((one) => one.monitor_errors))]
    const unknown = unmonitored.filter(({ version }) => version === undefined)
    const versions = unknown.length === 0 ? '' : `, and its version on ${namesOf(unknown)}`
    found.push(
      notChecked(
        `syncing and free space of NATS on ${namesOf(unmonitored)}${versions}`,
        errors.length > 0
          ? `Cannot read ${listed(errors)}.`
          : 'No nsqd that responded has the monitoring address.',
        'monitor',
      ),
    )
  }
  if (reports.every((one) => one.streams_age_ms === null)) {
    found.push(
      notChecked('the replicas of the shards and the catalog', 'NATS has not listed them.'),
    )
  }
  return found
}
