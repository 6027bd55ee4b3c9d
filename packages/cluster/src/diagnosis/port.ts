// Tests one name or TCP port, and tells apart the ways in which that can fail.

import { connect, isIP } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

import type { LinkOutcome } from '@tsq/admin/stats'
import { hostLookups, lookUpHost } from '@tsq/daemon'

export const PORT_MS = 2_500
const LOOKUP_MS = 1_000

/** Overrides the outcome of a connection, which may have used a remembered address. */
export type NameOutcome = { readonly ip?: string } | LinkOutcome

export async function testName(host: string): Promise<NameOutcome> {
  if (isIP(host) !== 0) return {}
  const late = sleep(LOOKUP_MS, undefined, { ref: false })
  const found = await Promise.race([hostLookups.test(host), late])
  if (typeof found === 'string') return { ip: found }
  const error = found === undefined ? 'no answer within a second' : (found.code ?? found.message)
  return { result: 'unresolved', error }
}

/**
 * Sends each request once anything has arrived for the one before. Never rejects.
 *
 * @param requests a small one, which is empty if the server speaks first, and optionally a large one.
 */
export function testPort(
  host: string,
  port: number,
  requests: readonly Uint8Array[],
): Promise<LinkOutcome> {
  return new Promise((resolve) => {
    let startMs = performance.now()
    let ms: number | undefined
    let answers = 0
    const socket = connect({ host, port, noDelay: true, lookup: lookUpHost })
    const end = (result: LinkOutcome['result'], error?: string): void => {
      clearTimeout(timer)
      socket.destroy()
      resolve({ result, ms, error })
    }
    const timer = setTimeout(() => {
      if (ms === undefined) end('unreachable')
      else end(answers === 0 ? 'silent' : 'only small')
    }, PORT_MS)
    // A name may have an address that does not work, and then another that does.
    socket.on('lookup', () => (startMs = performance.now()))
    socket.on('connectionAttempt', () => (startMs = performance.now()))
    socket.on('connect', () => {
      ms = Math.round(performance.now() - startMs)
      socket.write(requests[0]!)
    })
    socket.on('data', () => {
      const next = requests[++answers]
      if (next === undefined) end('ok')
      else socket.write(next)
    })
    // A proxy accepts a connection, and then hangs up if it has nowhere to pass it on.
    socket.on('end', () => end(answers === 0 ? 'refused' : 'ok'))
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      if (answers > 0) end('ok')
      else end(ms !== undefined || code === 'ECONNREFUSED' ? 'refused' : 'unreachable', code)
    })
  })
}
