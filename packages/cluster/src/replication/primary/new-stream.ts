// Starts a new replica stream for this node, and disposes of the one that it follows.

import { randomBytes, randomInt } from 'node:crypto'
import path from 'node:path'

import { topicFilter } from '../options.ts'
import {
  hasLostSince,
  mergeInheritedStates,
  wasAdoptedBefore,
  withAdoption,
} from '../record/owner-record.ts'
import { type Coverage, discardCovered } from '../stream/coverage.ts'
import { StreamRefused } from '../stream/replica-streams.ts'
import { StreamIndex } from '../stream/stream-index.ts'
import { claimStream } from '../term/claim.ts'
import { allOwners, lastOwnerOf } from '../term/owners.ts'
import { readPosition } from '../term/position-file.ts'
import { StreamTerm } from '../term/stream-term.ts'
import type { PrimaryContext } from './context.ts'
import { Epochs } from './epochs.ts'
import { type EmptyStream, prepareOfferedStream } from './offered-stream.ts'

const NAME_ALPHABET = 'abcdefghijklmnopqrstuvwxyz234567'
const NAME_LENGTH = 8

/** @param renews whether the topics get new epochs, because their old logs are continued elsewhere. */
export async function beginStream(primary: PrimaryContext, renews = false): Promise<void> {
  const { replicaStreams } = primary.streams
  const { nodeId } = primary.node
  const inheritedStates = (await allOwners(replicaStreams)).map(({ ownerRecord }) => ownerRecord)
  primary.records.inherited = mergeInheritedStates(primary.records.inherited, ...inheritedStates)
  const used = Math.max(
    primary.broker.replicated.lastEpoch,
    primary.records.inherited.epochs[nodeId] ?? 0,
  )
  primary.records.epochs = new Epochs(used, primary.broker.replicated.closedCount, () =>
    primary.writeOwnerRecord(),
  )
  primary.records.key = randomBytes(8).toString('hex')
  primary.records.allowForOpening(primary.broker)
  const { offer, ...request } = await emptyStream(primary)
  const name = request.streamName
  const reselectedAt = offer?.reselectedAt[name]
  if (reselectedAt !== undefined) primary.records.reselectedAt = { [name]: reselectedAt }
  // Until `.home` is replaced, a restart must still learn how much of the stream its adopter received.
  const adoptedUpTo = offer?.adoptedUpTo[name]
  const own = primary.records.current()
  const ownerRecord = adoptedUpTo === undefined ? own : withAdoption(own, name, adoptedUpTo)
  const claim = await claimStream(primary.streams, request, ownerRecord, primary.signal)
  if (claim === undefined) throw new Error(`replica stream ${name} was claimed by another node`)
  primary.records.epochs.reserved()
  const term = new StreamTerm(primary.streams, claim, primary.records.current)
  const streamIndex = new StreamIndex()
  streamIndex.add(claim.number, claim.record)
  try {
    await primary.serve({
      term,
      streamIndex,
      record: claim.number,
      origin: renews ? 'renewed' : 'new',
    })
  } catch (error) {
    // Otherwise each attempt would leave a stream behind. If the deletion fails too, another node adopts the empty stream.
    // One that was taken back cannot be replaced, so it is left to be adopted and offered again.
    if (offer === undefined) await replicaStreams.delete(name).catch(() => undefined)
    throw error
  }
  // The next adopter must not inherit the claim's `adoptedUpTo`.
  if (offer !== undefined) term.writer.writeOwnerRecord()
}

/** @throws {StreamRefused} if NATS creates none, and no adopter offers one. */
async function emptyStream(primary: PrimaryContext): Promise<EmptyStream> {
  const { replicaStreams, logger } = primary.streams
  const { nodeId } = primary.node
  const streamName = `${nodeId}_${randomName()}`
  try {
    await replicaStreams.create(streamName, nodeId, primary.records.key)
    return { streamName, last: 0, term: 1 }
  } catch (error) {
    if (!(error instanceof StreamRefused)) throw error
    const offered = await prepareOfferedStream(
      replicaStreams,
      nodeId,
      primary.records.inherited.settled,
    )
    if (offered === undefined) throw error
    logger.info(`NATS creates no stream: taking back replica stream ${offered.streamName}`)
    return offered
  }
}

/** Leaves the messages in a stream to its next owner, and starts a new stream with all others. */
export async function leaveStream(
  primary: PrimaryContext,
  {
    streamName,
    coverage,
    patterns,
  }: {
    streamName: string
    coverage: Coverage
    patterns?: string | undefined
  },
): Promise<void> {
  const { replicaStreams } = primary.streams
  const owners = await allOwners(replicaStreams)
  const last = lastAcknowledged(primary, streamName, coverage)
  if (owners.some(({ ownerRecord }) => hasLostSince(ownerRecord, streamName, last))) {
    if (owners.some(({ ownerRecord }) => wasAdoptedBefore(ownerRecord, streamName, last)))
      primary.reports.countLoss(streamName)
    primary.reports.logOnce(
      'warn',
      `replica stream ${streamName} has lost records or topics; keeping all local messages`,
      { about: 'loss' },
    )
  } else {
    const wasSelected = topicFilter(patterns ?? primary.patterns)
    for (const topic of primary.broker.replicated.closedTopics()) {
      if (wasSelected(topic.folder.name) || topic.folder.state.isRaised === true)
        discardCovered(topic, coverage, primary.isContinuous(streamName))
    }
  }
  await beginStream(primary, true)
}

/** The coverage in `.home` is some seconds old. */
export function lastAcknowledged(
  primary: PrimaryContext,
  streamName: string,
  { lastRecord }: Coverage,
): number {
  const position = readPosition(primary.streams.files, path.dirname(primary.file))
  return Math.max(lastRecord, position?.stream === streamName ? position.record : 0)
}

export async function discardOnceSynced(
  primary: PrimaryContext,
  streamName: string,
  key: string,
): Promise<void> {
  if ((await primary.term()?.synced()) === true)
    await primary.retryLogged(() => discard(primary, streamName, key))
}

/** Deletes a replaced stream. Otherwise another node would adopt it and deliver its messages again. */
async function discard(primary: PrimaryContext, streamName: string, key: string): Promise<void> {
  const { replicaStreams } = primary.streams
  const owner = await lastOwnerOf(replicaStreams, streamName)
  // Its owner may be an adopter, and no node adopts a stream in that state.
  if (owner === 'damaged') return
  if (owner === 'none' || owner.ownerRecord.key === key) await replicaStreams.delete(streamName)
}

function randomName(): string {
  let name = ''
  while (name.length < NAME_LENGTH) name += NAME_ALPHABET[randomInt(NAME_ALPHABET.length)]
  return name
}
