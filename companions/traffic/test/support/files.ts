// Encodes pcap and pcapng files.

import type { Packet } from './packets.ts'

export interface FileOptions {
  readonly linkType?: number
  readonly isBigEndian?: boolean
  readonly isNano?: boolean
}

const ETHERNET = 1

export function pcap(packets: readonly Packet[], options: FileOptions = {}): Buffer {
  const { linkType = ETHERNET, isBigEndian = false, isNano = false } = options
  const words = wordsWith(isBigEndian)
  const header = words(isNano ? 0xa1b23c4d : 0xa1b2c3d4, 0, 0, 0, 262_144, linkType)
  if (isBigEndian) header.writeUInt32BE(0x00020004, 4)
  else header.writeUInt32LE(0x00040002, 4)
  const records = packets.flatMap(({ at, bytes, original = bytes.length }) => {
    const fraction = (at % 1_000_000) * (isNano ? 1_000 : 1)
    return [words(Math.floor(at / 1_000_000), fraction, bytes.length, original), bytes]
  })
  return Buffer.concat([header, ...records])
}

export interface SectionOptions extends FileOptions {
  /** As `if_tsresol` has it. */
  readonly resolution?: number
  readonly offsetSeconds?: number
  readonly dropped?: number
  /** A key log of TLS. */
  readonly secrets?: string
}

/** One section. Sections can be concatenated. */
export function pcapng(packets: readonly Packet[], options: SectionOptions = {}): Buffer {
  const { linkType = ETHERNET, isBigEndian = false, resolution = 6 } = options
  const { offsetSeconds = 0, dropped, secrets } = options
  const words = wordsWith(isBigEndian)
  const halves = (first: number, second: number): Buffer => {
    const bytes = Buffer.alloc(4)
    if (isBigEndian) bytes.writeUInt32BE(first * 65_536 + second)
    else bytes.writeUInt32LE(second * 65_536 + first)
    return bytes
  }
  const long = (value: bigint): Buffer => {
    const bytes = Buffer.alloc(8)
    if (isBigEndian) bytes.writeBigInt64BE(value)
    else bytes.writeBigInt64LE(value)
    return bytes
  }
  const block = (type: number, ...parts: readonly Buffer[]): Buffer => {
    const body = Buffer.concat(parts)
    const padding = Buffer.alloc(-body.length & 3)
    const length = 12 + body.length + padding.length
    return Buffer.concat([words(type, length), body, padding, words(length)])
  }
  const description = block(
    1,
    halves(linkType, 0),
    words(262_144),
    halves(9, 1),
    Buffer.from([resolution, 0, 0, 0]),
    halves(14, 8),
    long(BigInt(offsetSeconds)),
    words(0),
  )
  const blocks = packets.map(({ at, bytes, original = bytes.length }) => {
    const units = unitsOf(at - offsetSeconds * 1_000_000, resolution)
    const time = words(Number(units >> 32n), Number(units & 0xffff_ffffn))
    return block(6, words(0), time, words(bytes.length, original), bytes)
  })
  const statistics =
    dropped === undefined
      ? []
      : [block(5, words(0, 0, 0), halves(5, 8), long(BigInt(dropped)), words(0))]
  const keys =
    secrets === undefined
      ? []
      : [block(10, words(0x544c534b, secrets.length), Buffer.from(secrets, 'latin1'))]
  const section = block(0x0a0d0d0a, words(0x1a2b3c4d), halves(1, 0), long(-1n))
  return Buffer.concat([section, description, ...keys, ...blocks, ...statistics])
}

function unitsOf(us: number, resolution: number): bigint {
  const perSecond = resolution < 0x80 ? 10n ** BigInt(resolution) : 2n ** BigInt(resolution - 0x80)
  return (BigInt(us) * perSecond) / 1_000_000n
}

function wordsWith(isBigEndian: boolean): (...values: readonly number[]) => Buffer {
  return (...values) => {
    const bytes = Buffer.alloc(4 * values.length)
    values.forEach((value, i) =>
      isBigEndian ? bytes.writeUInt32BE(value, 4 * i) : bytes.writeUInt32LE(value, 4 * i),
    )
    return bytes
  }
}
