// Hot: once for every message published singly.

import { ProtocolError } from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import { type Input, NEED_MORE, WAIT } from '../input.ts'
import { publishError } from './publishing.ts'

/**
 * PUB topic LF size(int32) body: publishes one message. The response follows once the topic has
 * acknowledged it.
 */
export function pub(session: CommandContext, input: Input): number {
  if (input.params < 1) {
    throw new ProtocolError('E_INVALID', 'PUB insufficient number of parameters')
  }
  session.publishTargets.check(input, 1, 'PUB')
  const end = input.readBody('PUB', session.options.maxMsgSize)
  if (end === NEED_MORE) return NEED_MORE
  if (session.auth !== undefined && !session.auth.mayPublish('PUB', input.text(1))) return WAIT
  let from: number
  try {
    const topic = session.publishTargets.topicFor(input, 1, 1)
    from = topic.intake.publish(input.bytes, input.bodyStart, end, 0)
  } catch (error) {
    throw publishError(error, 'PUB')
  }
  session.replyWhenAcked('PUB', from)
  return end
}
