// Hot: walks the sizes of every message published in a batch.

import { TakenIds } from '@tsq/broker'
import {
  isBatchId,
  MAX_NUMBERED_MESSAGES,
  NUMBERED_HEADER_BYTES,
  ProtocolError,
  readUint32,
} from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import { type Input, NEED_MORE, PART, SIZE_BYTES, WAIT } from '../input.ts'
import {
  checkDelay,
  checkExtMessage,
  checkNumbered,
  hasKey,
  publishExtMessage,
} from '../ext-message.ts'
import { checkMpubCount, MAX_PUBLISHED_AT_ONCE, skipMessages } from '../mpub-walk.ts'
import { delayLimitOf } from './delay-limit.ts'
import { headerError, publishError } from './publishing.ts'

const COUNT_BYTES = 4

/**
 * MPUB topic [id] LF size(int32) count(int32) (size(int32) body)*
 *
 * Nothing is published until all messages have arrived and are valid. Up to 10,000 messages are
 * published in one step; a larger batch continues in later turns. The id makes it a numbered batch,
 * which always fits in one step.
 */
export function mpub(session: CommandContext, input: Input): number {
  return publishBatch(session, input, 'MPUB')
}

/** MPUB_EXT topic [id] LF size(int32) count(int32) (size(int32) length(uint16) headers(JSON) body)* */
export function mpubExt(session: CommandContext, input: Input): number {
  return publishBatch(session, input, 'MPUB_EXT')
}

type Command = 'MPUB' | 'MPUB_EXT'

function publishBatch(session: CommandContext, input: Input, command: Command): number {
  if (input.params < 1) {
    throw new ProtocolError('E_INVALID', `${command} insufficient number of parameters`)
  }
  session.publishTargets.check(input, 1, command)
  const walk = session.mpubWalk
  const isPartlyPublished = walk.isInProgress && walk.published > 0
  // Check the permission before the body has arrived, as NSQ's nsqd does.
  if (session.auth !== undefined && !isPartlyPublished) {
    if (!session.auth.mayPublish(command, input.text(1))) return WAIT
  }
  const { maxBodySize, maxMsgSize } = session.options
  const count = readCount(input, command, maxBodySize)
  if (count === NEED_MORE) return NEED_MORE
  const batchId = batchIdIn(session, input, command, count)
  const first = input.bodyStart + COUNT_BYTES
  if (!walk.isInProgress) walk.begin(command, first - input.start, count, maxBodySize)
  const isWhole = walk.walk(input, maxMsgSize - (batchId === undefined ? 0 : NUMBERED_HEADER_BYTES))
  if (command === 'MPUB_EXT') checkArrived(session, input, batchId !== undefined)
  if (!isWhole) {
    // The declared size is only a hint for how much to read, as in NSQ's nsqd.
    input.has(input.bodyStart, readUint32(input.bytes, input.next))
    return NEED_MORE
  }
  const { bytes } = input
  const start = input.start + walk.publishedOffset
  if (command === 'MPUB_EXT' && session.identity.checksKeys && !isPartlyPublished) {
    if (!admitKeys(session, input, start)) return WAIT
  }
  const some = Math.min(count - walk.published, MAX_PUBLISHED_AT_ONCE)
  const end = some === count ? input.start + walk.offset : skipMessages(bytes, start, some)
  try {
    const topic = session.publishTargets.topicFor(input, 1, some)
    const isContinued = walk.published > 0
    const full = isContinued ? undefined : topic.intake.fullFilters?.()
    if (full !== undefined)
      topic.intake.refuseIf!(full.refusalOfAny(bytes, start, count, command === 'MPUB_EXT'), count)
    let from = Infinity
    const bodyBytes = end - start - some * SIZE_BYTES
    if (batchId !== undefined) {
      from = topic.intake.publishNumbered({
        id: batchId,
        source: bytes,
        start,
        count,
        bytes: bodyBytes,
        hasHeaders: command === 'MPUB_EXT',
        hasDelays: walk.hasDelays,
      })
    } else if (command === 'MPUB') {
      from = topic.intake.publishMany(bytes, start, some, bodyBytes, isContinued)
    } else {
      const delayMs = walk.hasDelays ? undefined : 0
      const taken = (walk.taken ??= new TakenIds())
      forEachMessage(bytes, start, end, (message, next) => {
        from = Math.min(from, publishExtMessage(topic, bytes, message, next, delayMs, isContinued))
        taken.note(topic)
      })
    }
    walk.firstPosition = isContinued ? Math.min(walk.firstPosition, from) : from
  } catch (error) {
    throw publishError(error, command)
  }
  walk.published += some
  walk.publishedOffset = end - input.start
  if (walk.published < count) return PART
  walk.finish()
  if (walk.taken?.mayHaveAny === true)
    session.replyUnlessTaken(command, walk.firstPosition, walk.taken)
  else session.replyWhenAcked(command, walk.firstPosition)
  return end
}

/** The id of a numbered batch. Like NSQ's nsqd, ignores the parameter of a client that has not negotiated it. */
function batchIdIn(
  session: CommandContext,
  input: Input,
  command: Command,
  count: number,
): string | undefined {
  if (input.params < 2 || !session.identity.numbersBatches) return undefined
  const id = input.text(2)
  if (!isBatchId(id)) throw new ProtocolError('E_INVALID', `${command} id is not that of a batch`)
  if (count <= MAX_NUMBERED_MESSAGES) return id
  const text = `${command} too many numbered messages ${count} > ${MAX_NUMBERED_MESSAGES}`
  throw new ProtocolError('E_BAD_BODY', text)
}

/** Checks the headers of messages that have arrived since the last call. */
function checkArrived(session: CommandContext, input: Input, isNumbered: boolean): void {
  const walk = session.mpubWalk
  const { bytes, start } = input
  let limitMs: number | undefined
  try {
    forEachMessage(bytes, start + walk.checkedOffset, start + walk.offset, (from, to) => {
      const delayMs = checkExtMessage(bytes, from, to)
      if (isNumbered) checkNumbered(bytes, from)
      if (delayMs === 0) return
      walk.hasDelays = true
      checkDelay(delayMs, (limitMs ??= delayLimitOf(session, input)))
    })
  } catch (error) {
    throw headerError(error, 'MPUB_EXT')
  }
  walk.checkedOffset = walk.offset
}

/** Returns false if the command must wait. */
function admitKeys(session: CommandContext, input: Input, start: number): boolean {
  const { bytes } = input
  let hasKeys = false
  forEachMessage(bytes, start, input.start + session.mpubWalk.offset, (from) => {
    hasKeys ||= hasKey(bytes, from)
  })
  try {
    return !hasKeys || session.admitKey(session.publishTargets.nameAt(input, 1))
  } catch (error) {
    throw headerError(error, 'MPUB_EXT')
  }
}

function forEachMessage(
  bytes: Buffer,
  start: number,
  end: number,
  visit: (from: number, to: number) => void,
): void {
  for (let at = start; at < end;) {
    const from = at + SIZE_BYTES
    at = from + readUint32(bytes, at)
    visit(from, at)
  }
}

function readCount(input: Input, command: Command, maxBodySize: number): number {
  if (input.readBodySize(command, maxBodySize) === NEED_MORE) return NEED_MORE
  if (!input.has(input.bodyStart, COUNT_BYTES)) {
    if (!input.isEnded) return NEED_MORE
    throw new ProtocolError('E_BAD_BODY', `${command} failed to read message count`)
  }
  const count = readUint32(input.bytes, input.bodyStart) | 0
  checkMpubCount(command, count, maxBodySize)
  return count
}
