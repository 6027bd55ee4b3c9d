import type { AdoptedStream, ReplicationSnapshot, SilentStream } from '../responses/stats/index.ts'
import type { NodeFailure } from './types.ts'

const UNLISTED = 'it is stopped, or not among the listed nodes'

/** A node that has been silent for longer is no longer expected back, as it is during a restart. */
export const AWAITED_MS = 300_000

type Reports = readonly (ReplicationSnapshot | undefined)[]

/**
 * The nodes of a replicated cluster that run and have not responded, or whose stream from 0.9.0 no responding node has.
 * A node with such a stream is known by it, since addresses may change.
 *
 * @param reports of the nodes that responded.
 * @param hasLocal whether local topics matter, which also wait on a node that has just fallen silent.
 */
export function missedNodes(reports: Reports, hasLocal = false): NodeFailure[] {
  const all = reports.filter((report) => report !== undefined)
  const adopted = all.flatMap((report) => report.adopted)
  const silent = all.flatMap((report) => report.silent)
  const known = new Set([...all, ...adopted, ...silent.filter(isDrained)].map(({ home }) => home))
  const responding = new Set(all.map(({ address }) => address))
  const missed = new Map<string, string>()
  for (const { address, home } of all.flatMap(({ peers = [] }) => peers)) {
    if (home === '' ? !responding.has(address) : !known.has(home)) missed.set(address, UNLISTED)
  }
  for (const [address, ms] of hasLocal ? absentPeers(all) : []) {
    if (ms < AWAITED_MS && !responding.has(address)) missed.set(address, 'it is stopped or down')
  }
  for (const { home, from, why } of silent) {
    if (known.has(home) || why === 'damaged') continue
    missed.set(from, why === 'stopped' ? 'it is stopped' : 'it is down')
  }
  for (const { from, state } of adopted.filter((one) => !isDrained(one))) {
    if (state === 'reading') missed.set(from, 'it is down, and its stream is still being restored')
  }
  return Array.from(missed, ([node, reason]) => ({
    node,
    kind: 'nsqd',
    code: 'UNREACHABLE',
    message: `${reason}, so its messages were not reached`,
  }))
}

/** For how long each node that some report misses has been silent, by the latest account. */
export function absentPeers(reports: Reports): Map<string, number> {
  const ages = new Map<string, number>()
  for (const { address, age_ms: ms } of reports.flatMap((report) => report?.absent_peers ?? []))
    ages.set(address, Math.min(ms, ages.get(address) ?? ms))
  return ages
}

/** Whether a stream is what a drained node has left. It has no messages, so nothing waits for it. */
function isDrained(stream: AdoptedStream | SilentStream): boolean {
  const count = 'message_count' in stream ? (stream.message_count ?? 0) : 0
  return stream.drained === true && count === 0
}

/** A node's report without the streams of drained nodes. */
export function withoutDrained(report: ReplicationSnapshot): ReplicationSnapshot {
  return {
    ...report,
    silent: report.silent.filter((one) => !isDrained(one)),
    adopted: report.adopted.filter((one) => !isDrained(one)),
  }
}

/** Gives the known reason why a node was not asked, unless the other nodes report it as stopped or down. */
export function withReason(missed: NodeFailure, reason: string): NodeFailure {
  return { ...missed, message: missed.message.replace(UNLISTED, () => reason) }
}
