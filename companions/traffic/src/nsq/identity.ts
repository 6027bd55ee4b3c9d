/** The fields of a client's IDENTIFY. */
export interface Identity {
  readonly clientId: string
  readonly hostname: string
  readonly userAgent: string
  /** Whether the client asks for TLS or compression, which would begin after the response. */
  readonly requestsLayer: boolean
}

export interface Negotiated {
  readonly msgTimeoutMs: number | undefined
  readonly maxMsgTimeoutMs: number | undefined
  readonly hasTls: boolean
  readonly compression: 'snappy' | 'deflate' | undefined
  /** Whether messages are delivered with headers. */
  readonly isExtended: boolean
}

type Fields = Readonly<Record<string, unknown>>

function fieldsIn(bytes: Uint8Array): Fields {
  try {
    const value: unknown = JSON.parse(Buffer.from(bytes).toString('utf8'))
    return typeof value === 'object' && value !== null ? (value as Fields) : {}
  } catch {
    return {}
  }
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

function numberOf(value: unknown): number | undefined {
  return typeof value === 'number' ? value : undefined
}

/** Ignores invalid JSON and fields of the wrong type. */
export function readIdentity(json: Uint8Array): Identity {
  const fields = fieldsIn(json)
  const wantsLayer = [fields['tls_v1'], fields['snappy'], fields['deflate']].includes(true)
  return {
    clientId: textOf(fields['client_id']),
    hostname: textOf(fields['hostname']),
    userAgent: textOf(fields['user_agent']),
    requestsLayer: fields['feature_negotiation'] === true && wantsLayer,
  }
}

/** Parses the IDENTIFY that nsqd sends to nsqlookupd. Its address serves as the client id. */
export function readNode(json: Uint8Array): Identity {
  const fields = fieldsIn(json)
  const host = textOf(fields['broadcast_address'])
  const port = numberOf(fields['tcp_port'])
  const version = textOf(fields['version'])
  return {
    clientId: port === undefined ? host : `${host}:${port}`,
    hostname: textOf(fields['hostname']),
    userAgent: version === '' ? '' : `nsqd/${version}`,
    requestsLayer: false,
  }
}

/** Parses nsqd's response to IDENTIFY, which is a plain `OK` without feature negotiation. */
export function readNegotiated(json: Uint8Array): Negotiated {
  const fields = fieldsIn(json)
  return {
    msgTimeoutMs: numberOf(fields['msg_timeout']),
    maxMsgTimeoutMs: numberOf(fields['max_msg_timeout']),
    hasTls: fields['tls_v1'] === true,
    compression:
      fields['snappy'] === true ? 'snappy' : fields['deflate'] === true ? 'deflate' : undefined,
    isExtended: fields['extend_support'] === true,
  }
}
