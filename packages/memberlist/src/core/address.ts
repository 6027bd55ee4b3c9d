// Converts IP addresses between text and bytes. Members send 4 bytes, or 16 for IPv6 and
// IPv4-mapped addresses.

const IPV4_BYTES = 4
const IPV6_BYTES = 16
const GROUPS = 8
const MAPPED_PREFIX = Buffer.from('00000000000000000000ffff', 'hex')

/** @returns 4 bytes for IPv4 and IPv4-mapped addresses, 16 for IPv6, `undefined` if invalid */
export function parseAddress(text: string): Buffer | undefined {
  const bytes = text.includes(':') ? parseIpv6(text) : parseIpv4(text)
  return bytes && withoutMapping(bytes)
}

function parseIpv4(text: string): Buffer | undefined {
  const parts = text.split('.')
  if (parts.length !== IPV4_BYTES) return undefined
  const numbers = parts.map((part) => (/^(?:0|[1-9]\d{0,2})$/.test(part) ? Number(part) : 256))
  return numbers.every((number) => number < 256) ? Buffer.from(numbers) : undefined
}

function parseIpv6(text: string): Buffer | undefined {
  const [withoutZone = ''] = text.split('%')
  const halves = withoutZone.split('::')
  if (halves.length > 2) return undefined
  const [front, back] = halves.map(parseGroups)
  if (front === undefined || (halves.length === 2 && back === undefined)) return undefined
  const missing = GROUPS - front.length - (back?.length ?? 0)
  if (halves.length === 2 ? missing < 1 : missing !== 0) return undefined
  const groups = [...front, ...Array<number>(missing).fill(0), ...(back ?? [])]
  const bytes = Buffer.alloc(IPV6_BYTES)
  for (const [i, group] of groups.entries()) bytes.writeUInt16BE(group, 2 * i)
  return bytes
}

function parseGroups(text: string): number[] | undefined {
  if (text === '') return []
  const parts = text.split(':')
  const last = parts.at(-1)!
  const groups: number[] = []
  for (const part of parts) {
    const ipv4 = part === last && part.includes('.') ? parseIpv4(part) : undefined
    if (ipv4 !== undefined) groups.push(ipv4.readUInt16BE(0), ipv4.readUInt16BE(2))
    else if (/^[\da-f]{1,4}$/i.test(part)) groups.push(Number.parseInt(part, 16))
    else return undefined
  }
  return groups
}

function withoutMapping(bytes: Buffer): Buffer {
  const isMapped =
    bytes.length === IPV6_BYTES && bytes.subarray(0, MAPPED_PREFIX.length).equals(MAPPED_PREFIX)
  return isMapped ? bytes.subarray(MAPPED_PREFIX.length) : bytes
}

/** The canonical text of an address; `undefined` for an invalid length. */
export function formatAddress(addr: Uint8Array): string | undefined {
  const bytes = withoutMapping(Buffer.from(addr.buffer, addr.byteOffset, addr.length))
  if (bytes.length === IPV4_BYTES) return `${bytes[0]}.${bytes[1]}.${bytes[2]}.${bytes[3]}`
  if (bytes.length !== IPV6_BYTES) return undefined
  const groups = Array.from({ length: GROUPS }, (_, i) => bytes.readUInt16BE(2 * i).toString(16))
  const zeros = longestZeros(groups)
  if (zeros.length < 2) return groups.join(':')
  const before = groups.slice(0, zeros.start).join(':')
  return `${before}::${groups.slice(zeros.start + zeros.length).join(':')}`
}

function longestZeros(groups: readonly string[]): { start: number; length: number } {
  let longest = { start: 0, length: 0 }
  let length = 0
  for (const [i, group] of groups.entries()) {
    length = group === '0' ? length + 1 : 0
    if (length > longest.length) longest = { start: i + 1 - length, length }
  }
  return longest
}

export function formatEndpoint(address: string, port: number): string {
  return address.includes(':') ? `[${address}]:${port}` : `${address}:${port}`
}

/** A CIDR range, such as `10.0.0.0/8`. */
export class AddressRange {
  readonly #first: Buffer
  readonly #bits: number

  private constructor(first: Buffer, bits: number) {
    this.#first = first
    this.#bits = bits
  }

  static parse(text: string): AddressRange | undefined {
    const [, address = '', length = ''] = /^(.+)\/(\d{1,3})$/.exec(text) ?? []
    const first = parseAddress(address)
    if (first === undefined || Number(length) > 8 * first.length) return undefined
    return new AddressRange(first, Number(length))
  }

  includes(address: string): boolean {
    const bytes = parseAddress(address)
    if (bytes === undefined || bytes.length !== this.#first.length) return false
    const whole = this.#bits >> 3
    if (!bytes.subarray(0, whole).equals(this.#first.subarray(0, whole))) return false
    const rest = 8 - (this.#bits & 7)
    return rest === 8 || bytes[whole]! >> rest === this.#first[whole]! >> rest
  }
}
