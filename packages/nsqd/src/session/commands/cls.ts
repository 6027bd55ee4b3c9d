import { encodeResponse, ProtocolError, RESPONSE_CLOSE_WAIT } from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import type { Input } from '../input.ts'

const CLOSE_WAIT = encodeResponse(RESPONSE_CLOSE_WAIT)

/**
 * CLS LF: the client wants no more messages. It may still answer those in flight, and then closes
 * the connection.
 */
export function cls(session: CommandContext, input: Input): number {
  if (session.state !== 'subscribed') {
    throw new ProtocolError('E_INVALID', 'cannot CLS in current state')
  }
  session.beginClosing()
  session.reply(CLOSE_WAIT)
  return input.next
}
