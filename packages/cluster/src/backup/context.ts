import type { Clock } from '@tsq/broker'

import { Deadline } from '../partitions/deadline.ts'
import type { StreamView } from '../replication/stream/replica-streams.ts'
import type { Cluster } from '../replication/cluster.ts'
import type { ClusterTransport } from '../replication/transport.ts'
import { BackupError } from './envelope.ts'

/** A backup or restore fails if NATS lets it make no progress for this long. */
export const STALL_MS = 60_000

/** For waits that a deadline ends. */
export const NEVER_ABORTED: AbortSignal = new AbortController().signal

/** What a backup or a restore needs. It works on NATS, and needs no running nsqd. */
export interface ClusterContext extends Pick<Cluster, 'replicaStreams' | 'maxRecordBytes'> {
  readonly transport: ClusterTransport
  readonly clock: Clock
  readonly random: () => number
}

/** Repeats an idempotent request for up to {@link STALL_MS}. @param what completes "cannot …". @throws {BackupError} */
export async function persistently<T>(
  { clock }: ClusterContext,
  what: string,
  attempt: () => Promise<T>,
): Promise<T> {
  const deadline = new Deadline(clock, STALL_MS, NEVER_ABORTED)
  /** It says more than the timeout that cuts the last attempt short. */
  let failure: unknown
  const remember = (error: unknown): never => {
    failure = error
    throw error
  }
  try {
    return await deadline.retry(
      () => attempt().catch(remember),
      (error) => error instanceof BackupError,
    )
  } catch (error) {
    if (error instanceof BackupError) throw error
    const cause = failure ?? error
    throw new BackupError(`cannot ${what}: ${(cause as Error).message}`, { cause })
  }
}

/** A shard's stream as its NATS leader reports it; undefined if it does not exist. @throws {BackupError} */
export function viewOfShard(
  context: ClusterContext,
  shard: number,
): Promise<StreamView | undefined> {
  return persistently(context, `read shard ${shard}`, async () => {
    const views = await context.transport.shards.list()
    const view = views.find(({ streamName }) => streamName === String(shard))
    if (view?.hasLeader !== false) return view
    throw new Error('its stream has no leader; two of its three NATS servers must be up')
  })
}

export function randomId({ random }: ClusterContext): string {
  return Math.floor(random() * 2 ** 48).toString(16)
}
