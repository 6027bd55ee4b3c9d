import { LEASE_BYTES, MAX_RENEWED_LEASES, ProtocolError, readUint32 } from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import { type Input, NEED_MORE, SIZE_BYTES } from '../input.ts'

/**
 * RENEW LF size(int32) lease*: renews the leases, and ends the others of the holder's earlier
 * connections. The response confirms all earlier FINs and REQs.
 */
export function renew(session: CommandContext, input: Input): number {
  const { subscriber } = session
  if (session.identity.holder === undefined) {
    throw new ProtocolError('E_INVALID', 'invalid command RENEW without lease_holder in IDENTIFY')
  }
  if (session.state === 'init')
    throw new ProtocolError('E_INVALID', 'cannot RENEW in current state')
  const isEmpty = input.has(input.next, SIZE_BYTES) && readUint32(input.bytes, input.next) === 0
  const end = isEmpty ? input.bodyStart : input.readBody('RENEW', MAX_RENEWED_LEASES * LEASE_BYTES)
  if (end === NEED_MORE) return NEED_MORE
  const listed = input.bytes.subarray(input.bodyStart, end)
  if (listed.length % LEASE_BYTES !== 0) {
    const text = `RENEW body size ${listed.length} is not a multiple of ${LEASE_BYTES}`
    throw new ProtocolError('E_BAD_BODY', text)
  }
  subscriber.renew(listed)
  return end
}
