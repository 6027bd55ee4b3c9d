import { type Publisher, storedSequenceOf, TakenIds } from '@tsq/broker'
import {
  encodeReceipt,
  HEADERS_KIND_BYTES,
  MESSAGE_BODY_OFFSET,
  ProtocolError,
} from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import {
  checkDelay,
  checkExtMessage,
  hasKey,
  isJob,
  publishExtMessage,
  traceIdOf,
} from '../ext-message.ts'
import { type Input, NEED_MORE, WAIT } from '../input.ts'
import { OK_FRAME } from '../send-buffer.ts'
import { delayLimitOf } from './delay-limit.ts'
import { headerError, publishError } from './publishing.ts'

/**
 * PUB_EXT topic LF size(int32) length(uint16) headers(JSON) body: publishes a message with headers.
 */
export function pubExt(session: CommandContext, input: Input): number {
  if (input.params < 1) {
    throw new ProtocolError('E_INVALID', 'PUB_EXT insufficient number of parameters')
  }
  session.publishTargets.check(input, 1, 'PUB_EXT')
  const end = input.readBody('PUB_EXT', session.options.maxMsgSize)
  if (end === NEED_MORE) return NEED_MORE
  if (session.auth !== undefined && !session.auth.mayPublish('PUB_EXT', input.text(1))) return WAIT
  const { bytes, bodyStart } = input
  let delayMs: number
  try {
    delayMs = checkExtMessage(bytes, bodyStart, end)
    if (session.identity.declaredOnly === 'jobs' && isJob(bytes, bodyStart)) {
      const name = session.publishTargets.nameAt(input, 1)
      if (!session.admitJob(name, bytes, bodyStart, end)) return WAIT
    }
    if (session.identity.checksKeys && hasKey(bytes, bodyStart)) {
      if (!session.admitKey(session.publishTargets.nameAt(input, 1))) return WAIT
    }
    if (delayMs > 0) checkDelay(delayMs, delayLimitOf(session, input))
  } catch (error) {
    throw headerError(error, 'PUB_EXT')
  }
  let topic: Publisher
  let next: number
  let from: number
  try {
    topic = session.publishTargets.topicFor(input, 1, 1)
    next = topic.endSequence
    from = publishExtMessage(topic, bytes, bodyStart, end, delayMs)
  } catch (error) {
    throw publishError(error, 'PUB_EXT')
  }
  if (topic.intake.wasTaken) {
    session.replyUnlessTaken('PUB_EXT', from, TakenIds.ofLast(topic))
    return end
  }
  const traceId = traceIdOf(bytes, bodyStart)
  const sequence = storedSequenceOf(topic, next)
  if (traceId === undefined || sequence === undefined) {
    session.replyWhenAcked('PUB_EXT', from)
    return end
  }
  const frameBytes = MESSAGE_BODY_OFFSET + HEADERS_KIND_BYTES + end - bodyStart
  session.replyWhenAcked('PUB_EXT', from, () => {
    const stored = topic.receiptOf(sequence)
    return stored === undefined ? OK_FRAME : encodeReceipt({ ...stored, traceId, frameBytes })
  })
  return end
}
