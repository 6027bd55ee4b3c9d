// Tells whether the last owner of a node's stream is running.

import type { Clock } from '@tsq/broker'

import type { ReplicaStreams } from '../stream/replica-streams.ts'
import { FailureDetector } from './failure-detector.ts'
import { lastOwnerOf } from './owners.ts'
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
      // Someone is writing. Check who, because the stream may have been claimed, or its owner shut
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
