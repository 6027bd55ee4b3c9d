// Hot: once for every message.

import type { CommandContext } from '../command-context.ts'
import type { Input } from '../input.ts'
import { checkMessageCommand, reportOutcome } from './message-command.ts'

/**
 * FIN id LF: finishes the message. There is no response unless this fails. A holder sends the lease
 * instead of the id, as in REQ.
 */
export function fin(session: CommandContext, input: Input): number {
  checkMessageCommand(session, input, 'FIN', 1)
  const outcome = session.subscriber.finish(input.bytes, input.from(1))
  return outcome === 'done' ? input.next : reportOutcome(session, input, 'FIN', outcome)
}
