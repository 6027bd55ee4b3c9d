import { goJson } from '@tsq/daemon'
import { encodeResponse, ProtocolError } from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import { maxHandshakeBytes } from '../identify/identity.ts'
import { type Input, NEED_MORE, WAIT } from '../input.ts'

/** AUTH LF size(int32) secret: asks an auth server what the client may do. */
export function auth(session: CommandContext, input: Input): number {
  if (session.state !== 'init') {
    throw new ProtocolError('E_INVALID', 'cannot AUTH in current state')
  }
  if (input.params > 0) {
    throw new ProtocolError('E_INVALID', 'AUTH invalid number of parameters')
  }
  const end = input.readBody('AUTH', maxHandshakeBytes(session.options))
  if (end === NEED_MORE) return NEED_MORE
  if (session.auth === undefined) throw new ProtocolError('E_AUTH_DISABLED', 'AUTH disabled')
  const response = session.auth.authenticate(input.bytes.subarray(input.bodyStart, end))
  if (response === undefined) return WAIT
  session.reply(encodeResponse(goJson(response)))
  return end
}
