// Tells from a server's response which of tsq's ports it came from, and words the advice for a user
// who has given the wrong one. A port's number proves nothing, since any port may be changed or mapped.

import { isObject } from './unknown.ts'

export type Port = 'nsqd TCP' | 'nsqd HTTP' | 'nsqlookupd TCP' | 'nsqlookupd HTTP'

export interface FoundPort {
  /** `other` is the HTTP port of another program of tsq. */
  readonly port: Port | 'other'
  /** The TCP port that an nsqd has reported. */
  readonly tcpPort?: number
}

const NAMES = {
  'nsqd TCP': "nsqd's TCP port",
  'nsqd HTTP': "nsqd's HTTP port",
  'nsqlookupd TCP': "nsqlookupd's TCP port",
  'nsqlookupd HTTP': "nsqlookupd's HTTP port",
  other: 'the port of the web UI (nsqadmin) or of another tool of tsq',
} as const

const DEFAULTS = {
  'nsqd TCP': 4150,
  'nsqd HTTP': 4151,
  'nsqlookupd TCP': 4160,
  'nsqlookupd HTTP': 4161,
} as const

/** Both daemons refuse a foreign protocol with this code. Only nsqd puts a frame type before it. */
const REFUSALS = [
  ['nsqd TCP', '\0\0\0\x12\0\0\0\x01E_BAD_PROTOCOL'],
  ['nsqlookupd TCP', '\0\0\0\x0eE_BAD_PROTOCOL'],
] as const

/** The TCP port whose first response to a foreign protocol is `bytes`. */
export function portOfRefusal(bytes: Buffer): FoundPort | undefined {
  const text = bytes.toString('latin1', 0, 32)
  const [port] = REFUSALS.find(([, refusal]) => text.startsWith(refusal)) ?? []
  return port && { port }
}

/** The TCP port that has made a request of `node:http` fail with `error`. */
export function portOfHttpError(error: unknown): FoundPort | undefined {
  const bytes = (error as { rawPacket?: unknown } | undefined)?.rawPacket
  return Buffer.isBuffer(bytes) ? portOfRefusal(bytes) : undefined
}

/** The HTTP port that gives this response to `GET /info`. */
export function portOfInfo(status: number, body: string): FoundPort | undefined {
  if (status !== 200) {
    const code = errorCodeIn(body)
    if (code === 'NOT_FOUND') return { port: 'other' }
    return code === 'AUTH_FIRST' || code === 'TLS_REQUIRED' ? { port: 'nsqd HTTP' } : undefined
  }
  let info: unknown
  try {
    info = JSON.parse(body)
  } catch {
    return undefined
  }
  if (!isObject(info) || typeof info['version'] !== 'string') return undefined
  const tcpPort = info['tcp_port']
  if (typeof tcpPort === 'number') return { port: 'nsqd HTTP', tcpPort }
  return Object.keys(info).length === 1 ? { port: 'nsqlookupd HTTP' } : undefined
}

/**
 * The code in an error response of nsqd or nsqlookupd, such as `{"message":"TOPIC_NOT_FOUND"}`. It is
 * undefined for the response of anything else, such as a proxy whose server is restarting. That says
 * nothing about topics or routes, whatever its status.
 */
export function errorCodeIn(body: string): string | undefined {
  // Before NSQ 1.0, the code was in `status_txt`.
  const pattern = /^\{\s*(?:"message"|"status_code":\s*\d+,\s*"status_txt"):\s*"([A-Z][A-Z_]+)[ :"]/
  return pattern.exec(body)?.[1]
}

/** Says what answers at `address`, and which port to give instead. */
export function wrongPortText(address: string, found: FoundPort, wanted: readonly Port[]): string {
  const choices = wanted.map((port) =>
    port === 'nsqd TCP' && found.tcpPort
      ? `its TCP port, ${found.tcpPort}`
      : `${NAMES[port]} (${DEFAULTS[port]} by default)`,
  )
  const lacksGossip = found.port === 'nsqd HTTP' && wanted.includes('nsqlookupd HTTP')
  const note = lacksGossip ? ', and that nsqd does not gossip' : ''
  return `${address} is ${NAMES[found.port]}${note}; use ${choices.join(' or ')}`
}

/** Advice for a failed request whose URL has the wrong scheme or lacks its port. Otherwise empty. */
export function urlHint(url: URL, failure: unknown): string {
  if (typeof failure === 'string') {
    const isTlsPort = /HTTP request (?:to an HTTPS server|was sent to HTTPS port)/.test(failure)
    return isTlsPort ? `; this is an HTTPS port, so write https://${url.host}` : ''
  }
  const { code } = (failure ?? {}) as { code?: unknown }
  if (code === 'EPROTO' && /wrong version number|packet length too long/.test(String(failure)))
    return '; this port does not speak TLS, so write http:// or give the HTTPS port (by default 4152 for nsqd, 4162 for nsqlookupd)'
  const lacksPort = code === 'ECONNREFUSED' && url.port === ''
  return lacksPort
    ? '; is the port missing? By default it is 4151 for nsqd, 4161 for nsqlookupd'
    : ''
}
