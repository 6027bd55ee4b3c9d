import { BROKER_DEFAULTS } from '@tsq/broker'

/** Kept for everything but segments and clients: checkpoints, nsqlookupd, auth servers, the process itself. */
const RESERVE = 64
/** Kept for gossip where that is on: the 256 connections that a memberlist accepts, and its own. */
const GOSSIP_RESERVE = 288
/** Plain HTTP and HTTPS. */
const HTTP_SERVERS = 2
const MAX_HTTP_CONNECTIONS = 8_192
/** Each HTTP server gets this fraction of the descriptors left for connections, so that health checks and statistics always get through. */
const HTTP_PART = 8
/** By default segments get this fraction, within the bounds below. A topic whose segment is not open costs three more system calls per write. */
const SEGMENT_PART = 16
const MIN_SEGMENT_FILES = BROKER_DEFAULTS.maxOpenFiles
const MAX_SEGMENT_FILES = 16_384

/** How the descriptors of the process are divided. Otherwise idle connections could keep the log from opening its files. */
export interface DescriptorShares {
  readonly segmentFiles: number
  /** Connections to each HTTP server. */
  readonly http: number
  readonly tcp: number
}

/**
 * @param limit how many descriptors the process may have, or Infinity.
 * @param maxOpenFiles 0 for the default.
 */
export function shareDescriptors(
  limit: number,
  maxOpenFiles: number,
  gossips = false,
): DescriptorShares {
  // An unknown limit may be low.
  const part = limit === Infinity ? 0 : Math.floor(limit / SEGMENT_PART)
  const byDefault = Math.min(Math.max(part, MIN_SEGMENT_FILES), MAX_SEGMENT_FILES)
  const segmentFiles = Math.min(maxOpenFiles || byDefault, Math.floor(limit / 2))
  const reserve = RESERVE + (gossips ? GOSSIP_RESERVE : 0)
  const left = Math.max(limit - segmentFiles - reserve, 2 * HTTP_PART)
  const http = Math.min(MAX_HTTP_CONNECTIONS, Math.floor(left / HTTP_PART))
  return { segmentFiles, http, tcp: left - HTTP_SERVERS * http }
}
