import type { CommandContext } from '../command-context.ts'
import type { Input } from '../input.ts'
import { checkMessageCommand, reportOutcome } from './message-command.ts'

/** TOUCH id LF: restarts the message's timeout, up to --max-msg-timeout after its delivery. */
export function touch(session: CommandContext, input: Input): number {
  checkMessageCommand(session, input, 'TOUCH', 1)
  return reportOutcome(
    session,
    input,
    'TOUCH',
    session.subscriber.touch(input.bytes, input.from(1)),
  )
}
