// Keeps a copy of a data path, or a second node with the same id, from starting while the original
// node is running.

import type { Clock } from '@tsq/broker'
import { StartupError } from '@tsq/daemon'

import type { ReplicaStreams } from '../stream/replica-streams.ts'
import { FailureDetector } from '../term/failure-detector.ts'
import { lastOwnerOf } from '../term/owners.ts'
import type { OwnerRecord } from '../record/owner-record.ts'
import { pause } from '../retry.ts'

/**
 * An owner counts as stopped after this many polls without a record. A running owner writes at
 * least every three seconds.
 */
const SILENT_POLLS = 5
const POLL_MS = 1_000
/**
 * One record proves no life, because it may be the last request of a dead process, arriving late.
 */
const RECORDS_OF_A_LIVE_OWNER = 2

interface Context {
  readonly replicaStreams: ReplicaStreams
  readonly clock: Clock
}

/**
 * Whether the process that wrote an owner record still writes the stream. The check takes up to 10
 * s if that process may be connected to NATS.
 */
export async function isOwnerRunning(
  { replicaStreams, clock }: Context,
  streamName: string,
  owner: OwnerRecord,
  signal: AbortSignal,
): Promise<boolean> {
  if (owner.waitMs !== undefined) return false
  if (owner.process !== undefined && !(await replicaStreams.presence.mayBeConnected(owner.process)))
    return false
  const detector = new FailureDetector()
  let first: number | undefined
  for (;;) {
    const view = (await replicaStreams.list()).find(
      (candidate) => candidate.streamName === streamName,
    )
    if (view === undefined) return false
    if (!view.hasLeader) throw new Error(`replica stream ${streamName} has no leader yet`)
    if (detector.observe(streamName, view, clock.now()).repeats === SILENT_POLLS) return false
    first ??= view.last
    if (view.last - first >= RECORDS_OF_A_LIVE_OWNER) {
      // Someone is writing. Check who, because the stream may have been adopted, or its owner shut
      // down, in the meantime.
      const now = await lastOwnerOf(replicaStreams, streamName)
      if (now === 'damaged')
        throw new Error(`replica stream ${streamName} is in use, and its owner record is damaged`)
      return (
        now !== 'none' && now.ownerRecord.key === owner.key && now.ownerRecord.waitMs === undefined
      )
    }
    await pause(clock, POLL_MS, signal)
  }
}

/**
 * @throws {StartupError} if a running node has this id. The two nodes' message ids would not be
 * unique.
 */
export async function checkNodeId(
  context: Context,
  nodeId: number,
  signal: AbortSignal,
): Promise<void> {
  const checked = new Set<string>()
  for (const { streamName, hasLeader } of await context.replicaStreams.list()) {
    // A stream without a NATS leader can be skipped. No stream can be created until all streams
    // have a leader, and each attempt repeats this check.
    const found = hasLeader ? await lastOwnerOf(context.replicaStreams, streamName) : 'none'
    // One damaged record must not keep every node from starting.
    if (found === 'none' || found === 'damaged') continue
    const owner = found.ownerRecord
    if (owner.nodeId !== nodeId || checked.has(owner.key)) continue
    checked.add(owner.key)
    if (!(await isOwnerRunning(context, streamName, owner, signal))) continue
    throw new StartupError(
      `node id ${nodeId} is in use by ${owner.node}; give each node its own --node-id`,
    )
  }
}
