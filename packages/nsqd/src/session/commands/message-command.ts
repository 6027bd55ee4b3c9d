import type { ResponseOutcome } from '@tsq/broker'
import { type ErrorCode, LEASE_BYTES, MESSAGE_ID_BYTES, ProtocolError } from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import type { Input } from '../input.ts'

const REASONS: Readonly<Record<Exclude<ResponseOutcome, 'done'>, string>> = {
  'not in flight': 'ID not in flight',
  'not owned': 'client does not own message',
}

/** The checks that the commands about one message have in common. */
export function checkMessageCommand(
  session: CommandContext,
  input: Input,
  command: 'FIN' | 'REQ' | 'TOUCH' | 'FIN_EXT' | 'PROGRESS',
  params: number,
): void {
  if (session.state === 'init') {
    throw new ProtocolError('E_INVALID', `cannot ${command} in current state`)
  }
  if (input.params < params) {
    throw new ProtocolError('E_INVALID', `${command} insufficient number of params`)
  }
  const bytes = input.to(1) - input.from(1)
  if (session.subscriber.holder === undefined) {
    if (bytes !== MESSAGE_ID_BYTES) throw new ProtocolError('E_INVALID', 'invalid message ID')
  } else if (command === 'TOUCH') {
    throw new ProtocolError('E_INVALID', 'cannot TOUCH a lease, use RENEW')
  } else if (bytes !== LEASE_BYTES) {
    throw new ProtocolError('E_INVALID', `${command} needs a lease: the message ID and its token`)
  }
}

/**
 * Sends an error for a FIN, REQ or TOUCH unless its outcome is `done`. The error echoes the message
 * id byte for byte, and the connection stays open. Returns where the next command begins.
 */
export function reportOutcome(
  session: CommandContext,
  input: Input,
  command: 'FIN' | 'REQ' | 'TOUCH',
  outcome: ResponseOutcome,
): number {
  if (outcome !== 'done') {
    const code: ErrorCode = `E_${command}_FAILED`
    session.replyError(
      Buffer.concat([
        Buffer.from(`${code} ${command} `),
        input.token(1),
        Buffer.from(` failed ${REASONS[outcome]}`),
      ]),
    )
  }
  return input.next
}
