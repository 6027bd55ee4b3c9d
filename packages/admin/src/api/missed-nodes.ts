import type { AdoptedStream, ReplicationSnapshot, SilentStream } from '../responses/stats/index.ts'
import type { NodeFailure } from './types.ts'

const UNLISTED = 'it is stopped, or not among the listed nodes'

/**
 * The nodes of a replicated cluster whose messages none of the responding nodes serves. nsqlookupd forgets a node as soon as it
 * stops, so only the other nodes know of them. They are told apart by their replica streams, since addresses may change.
 *
 * @param reports of the nodes that responded.
 */
export function missedNodes(reports: readonly (ReplicationSnapshot | undefined)[]): NodeFailure[] {
  const all = reports.filter((report) => report !== undefined)
  const adopted = all.flatMap((report) => report.adopted)
  const silent = all.flatMap((report) => report.silent)
  const known = new Set([...all, ...adopted, ...silent.filter(isDrained)].map(({ home }) => home))
  const missed = new Map<string, string>()
  for (const { address, home } of all.flatMap(({ peers = [] }) => peers)) {
    if (!known.has(home)) missed.set(address, UNLISTED)
  }
  for (const { home, from, why } of silent) {
    if (known.has(home) || why === 'damaged') continue
    missed.set(from, why === 'stopped' ? 'it is stopped' : 'it is down')
  }
  for (const { from, state } of adopted.filter((one) => !isDrained(one))) {
    if (state === 'reading') missed.set(from, 'it is down and still being adopted')
  }
  return Array.from(missed, ([node, reason]) => ({
    node,
    kind: 'nsqd',
    code: 'UNREACHABLE',
    message: `${reason}, so its messages were not reached`,
  }))
}

/** Whether a stream is what a drained node has left. It has no messages, so nothing waits for its node or its adoption. */
export function isDrained(stream: AdoptedStream | SilentStream): boolean {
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
