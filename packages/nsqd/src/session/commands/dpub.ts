import { ProtocolError } from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import { EchoError } from '../echo-error.ts'
import { type Input, NEED_MORE, WAIT } from '../input.ts'
import { delayLimitOf } from './delay-limit.ts'
import { publishError } from './publishing.ts'

/**
 * DPUB topic delay(ms) LF size(int32) body: publishes a message that is delivered after the delay.
 */
export function dpub(session: CommandContext, input: Input): number {
  if (input.params < 2) {
    throw new ProtocolError('E_INVALID', 'DPUB insufficient number of parameters')
  }
  session.publishTargets.check(input, 1, 'DPUB')
  const delayMs = input.number(2)
  if (delayMs === undefined) {
    throw new EchoError('E_INVALID', 'DPUB could not parse timeout ', input.token(2))
  }
  const limitMs = delayLimitOf(session, input)
  if (delayMs > limitMs) {
    throw new ProtocolError(
      'E_INVALID',
      `DPUB timeout ${input.digits(2)} out of range 0-${Math.floor(limitMs)}`,
    )
  }
  const end = input.readBody('DPUB', session.options.maxMsgSize)
  if (end === NEED_MORE) return NEED_MORE
  if (session.auth !== undefined && !session.auth.mayPublish('DPUB', input.text(1))) return WAIT
  let from: number
  try {
    const topic = session.publishTargets.topicFor(input, 1, 1)
    from = topic.intake.publish(input.bytes, input.bodyStart, end, delayMs)
  } catch (error) {
    throw publishError(error, 'DPUB')
  }
  session.replyWhenAcked('DPUB', from)
  return end
}
