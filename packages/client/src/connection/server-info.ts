import { isObject } from '@tsq/protocol'

import { parseObject } from '../json.ts'

/**
 * What nsqd reported about itself in its IDENTIFY response.
 *
 * @category Producer
 */
export interface ServerInfo {
  /** nsqd's version; empty for a server that responds to IDENTIFY with a bare `OK`. */
  readonly version: string
  /** The highest RDY count that nsqd allows. */
  readonly maxRdyCount: number
  /** Maximum time that a message may stay in flight, however often it is touched. */
  readonly maxMsgTimeoutMs: number
  /** The message timeout of this connection. */
  readonly msgTimeoutMs: number
  /** Whether this connection uses TLS. `deflate` and `snappy` report the same for compression. */
  readonly tls: boolean
  readonly deflate: boolean
  readonly snappy: boolean
  readonly authRequired: boolean
  /** Whether messages on this connection may have headers. */
  readonly headers: boolean
  /**
   * Whether it supports all REQ flags. Only consumers request them.
   *
   * @internal
   */
  readonly requeueFlags?: true
  /**
   * Whether REQ can dead-letter a message and carry an error text.
   *
   * @internal
   */
  readonly deadLetters?: true
  /**
   * Whether it sends a heartbeat every second. Only pools request that.
   *
   * @internal
   */
  readonly fastHeartbeats?: true
  /**
   * Whether an MPUB may name the id of its first message. Only pools request that.
   *
   * @internal
   */
  readonly numberedBatches?: true
  /**
   * Absent unless they were requested and nsqd reports them.
   *
   * @internal
   */
  readonly limits?: ServerLimits
  /**
   * Absent unless leases were requested and nsqd grants them.
   *
   * @internal
   */
  readonly leases?: {
    readonly graceMs: number
    readonly isShared: boolean
    /** The ceiling of a message's own limit on run time. */
    readonly maxOwnRunMs: number
  }
}

/** @internal */
export interface ServerLimits {
  readonly maxReqTimeoutMs: number
  readonly maxMessageBytes: number
  readonly maxBodyBytes: number
}

/** Defaults for an old server without feature negotiation. */
const PLAIN: ServerInfo = {
  version: '',
  maxRdyCount: 2_500,
  maxMsgTimeoutMs: 900_000,
  msgTimeoutMs: 60_000,
  tls: false,
  deflate: false,
  snappy: false,
  authRequired: false,
  headers: false,
}

/** Parses the IDENTIFY response; undefined if it is neither JSON nor `OK`. */
export function readServerInfo(text: string): ServerInfo | undefined {
  if (!text.startsWith('{')) return text === 'OK' ? PLAIN : undefined
  const reply = parseObject(text)
  if (reply === undefined) return undefined
  const count = (name: string, otherwise: number): number => {
    const found = reply[name]
    return typeof found === 'number' && found > 0 ? found : otherwise
  }
  return {
    version: asText(reply['version']),
    maxRdyCount: count('max_rdy_count', PLAIN.maxRdyCount),
    maxMsgTimeoutMs: count('max_msg_timeout', PLAIN.maxMsgTimeoutMs),
    msgTimeoutMs: count('msg_timeout', PLAIN.msgTimeoutMs),
    tls: reply['tls_v1'] === true,
    deflate: reply['deflate'] === true,
    snappy: reply['snappy'] === true,
    authRequired: reply['auth_required'] === true,
    headers: reply['extend_support'] === true,
    ...(reply['requeue_flags'] === true ? { requeueFlags: true } : {}),
    ...(reply['dead_letters'] === true ? { deadLetters: true } : {}),
    ...(reply['fast_heartbeats'] === true ? { fastHeartbeats: true } : {}),
    ...(reply['numbered_batches'] === true ? { numberedBatches: true } : {}),
    ...(isObject(reply['limits']) ? { limits: readLimits(reply['limits']) } : {}),
    ...(reply['leases'] === true && {
      leases: {
        graceMs: count('lease_grace', 1),
        isShared: reply['shares_leases'] === true,
        maxOwnRunMs: count('max_own_run_time', 0),
      },
    }),
  }
}

function readLimits(limits: Readonly<Record<string, unknown>>): ServerLimits {
  const limit = (name: string): number =>
    typeof limits[name] === 'number' ? limits[name] : Infinity
  return {
    maxReqTimeoutMs: limit('max_req_timeout'),
    maxMessageBytes: limit('max_msg_size'),
    maxBodyBytes: limit('max_body_size'),
  }
}

/**
 * nsqd's response to AUTH.
 *
 * @category Producer
 */
export interface AuthInfo {
  readonly identity: string
  readonly identityUrl: string
  readonly permissionCount: number
}

/** Parses the AUTH response; undefined if it is not a JSON object. */
export function readAuthInfo(text: string): AuthInfo | undefined {
  const reply = parseObject(text)
  if (reply === undefined) return undefined
  return {
    identity: asText(reply['identity']),
    identityUrl: asText(reply['identity_url']),
    permissionCount: Number(reply['permission_count'] ?? 0),
  }
}

function asText(found: unknown): string {
  return typeof found === 'string' ? found : ''
}
