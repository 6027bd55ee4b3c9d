// The body of `/delivering`, which nsqd writes and the other nodes read.

import { HttpClient, lookUpHost } from '@tsq/daemon'

import { ASK_MS } from '../detection/times.ts'
import { type AskNode, NO_REACH, type Reach } from './reach.ts'

/** A node asks once a second, and should not look up a name each time. */
const KEEP_ALIVE_MS = 5_000
const MAX_BODY_BYTES = 1_024
const BODY = /^OK(?: - shards out of reach: (\d+(?:, \d+)*))?( - no quorum)?$/

/** For a node that passes the probe, which it may do because no other is better off. */
export function reachText({ lacking, hasQuorum }: Reach): string {
  const shards = lacking.length > 0 ? ` - shards out of reach: ${lacking.join(', ')}` : ''
  return `OK${shards}${hasQuorum ? '' : ' - no quorum'}`
}

/** Undefined for any other response. */
export function reachIn(status: number, text: string): Reach | undefined {
  if (status === 503 && text.startsWith('NOK - ')) return NO_REACH
  const match = status === 200 ? BODY.exec(text) : null
  if (match === null) return undefined
  return { lacking: match[1]?.split(', ').map(Number) ?? [], hasQuorum: match[2] === undefined }
}

export function askOverHttp(): AskNode {
  const client = new HttpClient({
    connectTimeoutMs: ASK_MS,
    requestTimeoutMs: ASK_MS,
    keepAliveMs: KEEP_ALIVE_MS,
    maxResponseBytes: MAX_BODY_BYTES,
    lookup: lookUpHost,
  })
  return async (address) => {
    try {
      const url = new URL(`http://${address}/delivering`)
      const { status, text } = await client.request(url, { method: 'GET' })
      return reachIn(status, text)
    } catch {
      return undefined
    }
  }
}
