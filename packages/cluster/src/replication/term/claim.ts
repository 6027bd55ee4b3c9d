import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { setMaxListeners } from 'node:events'

import type { Clock } from '@tsq/broker'

import { FencedAppender, StreamLost } from '../stream/fenced-appender.ts'
import { OwnerCheck } from '../stream/owner-check.ts'
import type { Term } from '../stream/writer.ts'
import type { ReplicaStreams } from '../stream/replica-streams.ts'
import { encodeOwnerRecord, type OwnerRecord } from '../record/owner-record.ts'
import { ENTRY, RecordBuffer, WRITER_BYTES } from '../record/record.ts'

const OWNER_RECORD_BYTES = 64 * 1024

export interface ClaimRequest {
  readonly streamName: string
  /**
   * The stream's last record. The claim fails if the owner or a faster claimant has appended
   * another record since.
   */
  readonly last: number
  /** The new term, higher than all earlier ones. */
  readonly term: number
  /**
   * Aborting this ends the retries, and the claim fails. An attempt that is in flight may still
   * succeed, and the claim then stands.
   */
  readonly withdrawn?: Pick<AbortSignal, 'aborted'> | undefined
}

/** The result of a successful claim. */
export interface Claim {
  readonly streamName: string
  readonly appender: FencedAppender
  readonly term: Term
  /** The owner record that starts the term, and its number. */
  readonly record: Buffer
  readonly number: number
}

/**
 * Takes ownership of a stream, which fences the previous owner. There is no timeout.
 *
 * @returns undefined if the claim failed.
 * @throws the abort reason.
 */
export async function claimStream(
  {
    replicaStreams,
    clock,
  }: { replicaStreams: Pick<ReplicaStreams, 'stream' | 'peek'>; clock: Clock },
  { streamName, last, term, withdrawn }: ClaimRequest,
  ownerRecord: OwnerRecord,
  signal: AbortSignal,
): Promise<Claim | undefined> {
  signal.throwIfAborted()
  assert(term >= 1 && last >= 0, `stream ${streamName} cannot begin term ${term} after ${last}`)
  const writer = randomBytes(WRITER_BYTES)
  const buffer = new RecordBuffer(OWNER_RECORD_BYTES)
  buffer.add(ENTRY.owner, 0, [encodeOwnerRecord(ownerRecord)], false)
  const record = buffer.finish(term, writer)
  const owner = new OwnerCheck(
    clock,
    record,
    async () => (await replicaStreams.peek(streamName, 'owner')).lastOwner,
  )
  const appender = new FencedAppender(replicaStreams.stream(streamName), clock, last, owner)
  const giveUp = (): void => appender.close()
  // A node may claim all shards at once, and Node would report more than ten listeners as a leak.
  setMaxListeners(0, signal)
  signal.addEventListener('abort', giveUp)
  try {
    await appender.write(record, true, withdrawn)
  } catch (error) {
    signal.throwIfAborted()
    if (error instanceof StreamLost) return undefined
    throw error
  } finally {
    signal.removeEventListener('abort', giveUp)
  }
  signal.throwIfAborted()
  return { streamName, appender, term: { number: term, writer }, record, number: appender.last }
}
