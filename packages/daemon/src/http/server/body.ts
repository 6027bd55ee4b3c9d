import type { IncomingMessage } from 'node:http'

import { ReadBuffer } from '../../net/read-buffer.ts'
import type { Route } from '../routes/routes.ts'
import type { RequestMemory } from './request-memory.ts'

/** How much of a rejected body is drained, so that a client that writes before it reads still gets the response. */
const DRAIN_BYTES = 16 * 1_024 * 1_024
const NO_BYTES = Buffer.alloc(0)
/** Longest body of a route that sets no limit. */
const DEFAULT_MAX_BODY_BYTES = 64 * 1_024

export function maxBodyBytesOf(route: Route): number {
  return route.maxBodyBytes ?? DEFAULT_MAX_BODY_BYTES
}

export type BodyOutcome =
  | { readonly kind: 'body'; readonly body: Buffer }
  | { readonly kind: 'tooBig' }
  /** The peer disconnected mid-body, so no response can be sent. */
  | { readonly kind: 'aborted' }

/**
 * Reads a request body of up to `maxBytes`. A larger `Content-Length` is rejected without reading. The rest of a
 * rejected body is drained up to a limit, and then the connection is closed.
 *
 * @param memory is charged for the body; the code that sends the response clears it.
 */
export function readBody(
  request: IncomingMessage,
  maxBytes: number,
  memory: RequestMemory,
  done: (outcome: BodyOutcome) => void,
): void {
  // Most bodies arrive in one chunk, which is used without copying. A peer may also send one chunk per byte.
  let first: Buffer = NO_BYTES
  const held = new ReadBuffer()
  const length = Number(request.headers['content-length'] ?? 0)
  let bytes = 0
  let isDone = false
  const finish = (outcome: BodyOutcome): void => {
    if (isDone) return
    isDone = true
    if (outcome.kind !== 'body') memory.release()
    done(outcome)
  }

  const onData = (chunk: Buffer): void => {
    bytes += chunk.length
    if (bytes > maxBytes || isDone) {
      first = NO_BYTES
      held.clear()
      finish({ kind: 'tooBig' })
      if (bytes > maxBytes + DRAIN_BYTES) request.destroy()
      return
    }
    if (bytes === chunk.length) {
      first = chunk
    } else {
      if (held.length === 0) held.append(first)
      held.append(chunk)
    }
    // If the body is complete, its end follows at once and nothing needs to be counted.
    if (bytes !== length) memory.received(bytes)
  }
  const onEnd = (): void => {
    finish({
      kind: 'body',
      body: held.length === 0 ? first : held.view(),
    })
  }

  request.on('error', () => finish({ kind: 'aborted' }))
  request.on('close', () => finish({ kind: 'aborted' }))
  if (length > maxBytes) finish({ kind: 'tooBig' })
  request.on('data', onData)
  request.on('end', onEnd)
}
