// The errors that say why a lease has ended, or may have.

import { ClosedError, ConnectionError, MessageTimeoutError } from '../../errors.ts'
import type { Lease } from './lease.ts'
import type { Link } from './link.ts'

export function connectionLost({ address }: Lease): Error {
  return new ConnectionError('ERR_CONNECTION_LOST', `connection to ${address} lost`, { address })
}

export function leaseLost({ message, address }: Lease): Error {
  const cause = 'its lease had ended, or its channel was emptied, moved or deleted'
  return new MessageTimeoutError(message.id, address, cause)
}

export function overdueError(lease: Lease, isOverLimit: boolean): Error {
  if (isOverLimit) return lease.message.runLimitError()
  if (!lease.home.isOpen) return connectionLost(lease)
  return new MessageTimeoutError(lease.message.id, lease.address, 'nsqd has not renewed its lease')
}

export function noReply(
  { connection: { address } }: Link<Lease>,
  timeoutMs: number,
): ConnectionError {
  const text = `${address} did not answer a renewal within ${Math.round(timeoutMs)} ms`
  return new ConnectionError('ERR_RESPONSE_TIMEOUT', text, { address })
}

export function loopBlocked({ message, address }: Lease, blockedMs: number): Error {
  const cause = `the event loop was blocked for ${Math.round(blockedMs)} ms, which outlasted its lease; run CPU-bound work in a worker thread`
  return new MessageTimeoutError(message.id, address, cause)
}

export function consumerClosed({ address }: Lease): Error {
  return new ClosedError('consumer closed before the message was handled', address)
}

export function unconfirmed(count: number): Error {
  const text = `no nsqd has confirmed the responses to ${count} messages, so they may be delivered again`
  return new ConnectionError('ERR_RESPONSE_TIMEOUT', text)
}
