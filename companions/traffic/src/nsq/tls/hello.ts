// Parses the unencrypted hello messages of a TLS handshake.
//
// hello => type(1)  length(3)  version(2)  random(32)  session-id<1>  …  extensions<2>
// extension => type(2)  data<2>

const CLIENT_HELLO = 1
const SERVER_HELLO = 2
const RANDOM_AT = 6
const RANDOM_BYTES = 32
const SESSION_ID_AT = RANDOM_AT + RANDOM_BYTES

const SERVER_NAME = 0
const SUPPORTED_VERSIONS = 43
/** The offset of the first name, after the list length, the name type and the name length. */
const NAME_AT = 5

/** The random value that marks a HelloRetryRequest. */
const HELLO_RETRY_RANDOM = Buffer.from(
  'cf21ad74e59a6111be1d8c021e65b891c2a211167abb8c5e079e09e2c8a8339c',
  'hex',
)

export interface ClientHello {
  readonly random: Buffer
  /** The SNI host name; empty if there is none. */
  readonly serverName: string
}

export interface ServerHello {
  readonly random: Buffer
  /** Such as 0x0303 for TLS 1.2 and 0x0304 for TLS 1.3. */
  readonly version: number
  readonly suite: number
}

/** Returns undefined for another message or a damaged one. The result borrows nothing. */
export function readClientHello(message: Buffer): ClientHello | undefined {
  if (message[0] !== CLIENT_HELLO) return undefined
  try {
    const suitesAt = SESSION_ID_AT + 1 + message.readUInt8(SESSION_ID_AT)
    const methodsAt = suitesAt + 2 + message.readUInt16BE(suitesAt)
    const extensionsAt = methodsAt + 1 + message.readUInt8(methodsAt)
    const name = findExtension(message, extensionsAt, SERVER_NAME)
    const serverName = name?.toString('latin1', NAME_AT) ?? ''
    return { random: randomIn(message), serverName }
  } catch {
    return undefined
  }
}

/** Returns undefined for another message, a damaged one, or a HelloRetryRequest. */
export function readServerHello(message: Buffer): ServerHello | undefined {
  if (message[0] !== SERVER_HELLO) return undefined
  try {
    const random = randomIn(message)
    if (random.equals(HELLO_RETRY_RANDOM)) return undefined
    const suiteAt = SESSION_ID_AT + 1 + message.readUInt8(SESSION_ID_AT)
    const version = findExtension(message, suiteAt + 3, SUPPORTED_VERSIONS)
    return {
      random,
      version: version?.readUInt16BE(0) ?? message.readUInt16BE(4),
      suite: message.readUInt16BE(suiteAt),
    }
  } catch {
    return undefined
  }
}

function randomIn(message: Buffer): Buffer {
  if (message.length < SESSION_ID_AT) throw new RangeError('too short')
  return Buffer.from(message.subarray(RANDOM_AT, SESSION_ID_AT))
}

/** @param at the offset of the length of the extension list */
function findExtension(message: Buffer, at: number, wanted: number): Buffer | undefined {
  if (at >= message.length) return undefined
  const end = at + 2 + message.readUInt16BE(at)
  for (let from = at + 2; from < end;) {
    const to = from + 4 + message.readUInt16BE(from + 2)
    if (message.readUInt16BE(from) === wanted) return message.subarray(from + 4, to)
    from = to
  }
  return undefined
}
