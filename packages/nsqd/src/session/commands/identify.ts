import { NODE_IDENTITY } from '@tsq/cluster'
import { encodeResponse, ProtocolError } from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import { maxHandshakeBytes, negotiate } from '../identify/identity.ts'
import { type Input, NEED_MORE, UPGRADE } from '../input.ts'
import { OK_FRAME } from '../send-buffer.ts'

/** IDENTIFY LF size(int32) json: who the client is and how it wants to be served. */
export function identify(session: CommandContext, input: Input): number {
  if (session.state !== 'init') {
    throw new ProtocolError('E_INVALID', 'cannot IDENTIFY in current state')
  }
  const { tls, compression } = session.layers
  if (tls !== undefined || compression !== undefined) {
    // NSQ's nsqd accepts this and then mixes up its layers.
    throw new ProtocolError('E_INVALID', 'cannot IDENTIFY again after TLS or compression')
  }
  const end = input.readBody('IDENTIFY', maxHandshakeBytes(session.options))
  if (end === NEED_MORE) return NEED_MORE
  const body = input.bytes.subarray(input.bodyStart, end)
  if (body.equals(NODE_IDENTITY) && session.handOverToCluster()) return UPGRADE
  const { identity, response, upgrades } = negotiate(
    body,
    session.identity,
    session.options,
    session.layers.offersTls,
  )
  session.identify(identity, body.length)
  if (response === undefined) {
    session.reply(OK_FRAME)
    return end
  }
  const frame = encodeResponse(JSON.stringify(response))
  if (upgrades.tls || upgrades.compression !== undefined) {
    session.upgrade(frame, upgrades)
    return UPGRADE
  }
  session.reply(frame)
  return end
}
