// Hot: `readToken` runs for every response to a leased message.
//
// lease => id(16 hex digits) token(12 hex digits)
//
// A lease names one delivery of a message. nsqd sends the token in a frame of its own, ahead of the
// messages that it applies to, so that message frames are sent as they are stored.

import { MESSAGE_ID_BYTES } from './constants.ts'
import { encodeResponse } from './frames.ts'

export const TOKEN_BYTES = 12
/** Tokens are 0…2^48 - 1. */
export const TOKEN_LIMIT = 2 ** 48
const HALF_LIMIT = 2 ** 24
export const LEASE_BYTES = MESSAGE_ID_BYTES + TOKEN_BYTES
/** The most leases that one RENEW may list. */
export const MAX_RENEWED_LEASES = 65_536
/** How long leases outlast their connection, unless IDENTIFY asks for another time. */
export const DEFAULT_LEASE_GRACE_MS = 10_000

/** Begins the response frame that has the token of the messages that follow. */
export const RESPONSE_LEASE = 'LEASE '
/** Begins the response to RENEW. The rest is how long a lease can last in all, in ms. */
export const RESPONSE_RENEWED = 'RENEWED '

/** Begins the response frame that has the channel's `max_attempts` for the messages that follow. */
export const RESPONSE_MAX_ATTEMPTS = 'MAX_ATTEMPTS '

/** The response frame that precedes a message which may have crashed its earlier workers. */
export const RESPONSE_SUSPECT = 'SUSPECT'

/** The response frame by which nsqd announces that it closes the connection to shut down. */
export const RESPONSE_STOPPING = 'STOPPING'

/**
 * Begins the response frame that tells a holder of a message that was dead-lettered because its
 * worker was lost. The message follows, as in a message frame.
 */
export const RESPONSE_DEAD = 'DEAD '

/** Whether the text is a holder's id, which is 16 lower-case hex digits. */
export function isHolderId(text: string): boolean {
  return /^[\da-f]{16}$/.test(text)
}

export function formatToken(token: number): string {
  return token.toString(16).padStart(TOKEN_BYTES, '0')
}

/** The token at `offset`; -1 unless there are 12 lower-case hex digits. */
export function readToken(source: Uint8Array, offset: number): number {
  // In two halves, because integer arithmetic is faster and has only 32 bits.
  const high = readHalf(source, offset)
  const low = readHalf(source, offset + TOKEN_BYTES / 2)
  return (high | low) < 0 ? -1 : high * HALF_LIMIT + low
}

function readHalf(source: Uint8Array, offset: number): number {
  let half = 0
  for (let at = offset; at < offset + TOKEN_BYTES / 2; at++) {
    const byte = source[at] ?? 0
    if (byte >= 48 && byte <= 57) half = (half << 4) | (byte - 48)
    else if (byte >= 97 && byte <= 102) half = (half << 4) | (byte - 87)
    else return -1
  }
  return half
}

/** The frame that nsqd sends ahead of the messages with this token. */
export function encodeLeaseToken(token: number): Buffer {
  return encodeResponse(RESPONSE_LEASE + formatToken(token))
}

/** RENEW LF size(int32) lease* */
export function encodeRenew(leases: readonly string[]): Buffer {
  const line = 'RENEW\n'
  const command = Buffer.alloc(line.length + 4 + leases.length * LEASE_BYTES)
  let at = command.writeInt32BE(leases.length * LEASE_BYTES, command.write(line, 'latin1'))
  for (const lease of leases) {
    command.write(lease, at, LEASE_BYTES, 'latin1')
    at += LEASE_BYTES
  }
  return command
}
