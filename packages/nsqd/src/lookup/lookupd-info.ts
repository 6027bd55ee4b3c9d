/** The HTTP address that an nsqlookupd reports for itself. */
export interface LookupdInfo {
  /** Empty if it has none. */
  readonly broadcastAddress: string
  readonly httpPort: number
  /** 0 if it reports no HTTPS port. */
  readonly httpsPort: number
}

/** Parses the response to IDENTIFY; undefined if it is invalid. */
export function readLookupdInfo(response: string): LookupdInfo | undefined {
  let parsed: unknown
  try {
    parsed = JSON.parse(response)
  } catch {
    return undefined
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) return undefined
  const fields: { broadcast_address?: unknown; http_port?: unknown; https_port?: unknown } = parsed
  const {
    broadcast_address: broadcastAddress = '',
    http_port: httpPort = 0,
    https_port: httpsPort = 0,
  } = fields
  if (typeof broadcastAddress !== 'string' || typeof httpPort !== 'number') return undefined
  if (typeof httpsPort !== 'number') return undefined
  return { broadcastAddress, httpPort, httpsPort }
}
