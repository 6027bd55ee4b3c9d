// Hot. Reassembles TCP segments into the two byte streams of each connection.

import { CaptureAccount } from '../account.ts'
import type { SegmentSink } from '../capture/ip.ts'
import { ConnectionTable, keyOf, reversed, type Route } from './connection-table.ts'
import type { HalfStream } from './half-stream.ts'
import { ConnectionClassifier, type Ports } from './classifier.ts'
import { type Fingerprint, fingerprintOf } from './fingerprint.ts'
import { findOriginal } from './nat.ts'
import { hold, holdsTooMuch, type Progress } from './ordering.ts'
import { OtherPorts } from './other-ports.ts'
import type { OnConnection, StreamEnd } from './stream.ts'
import { type Side, TrackedConnection } from './tracked-connection.ts'

const MIN_HEADER_BYTES = 20
const FIN = 1
const SYN = 2
const RST = 4
const PSH = 8
const ACK = 16

const MAX_CONNECTIONS = 100_000
const IDLE_US = 600_000_000
/** The number of packets between sweeps for stalled and idle connections. */
const SWEEP_PACKETS = 64

export class Reassembly implements SegmentSink {
  readonly otherPorts = new OtherPorts()
  readonly #ports: Ports
  readonly #account: CaptureAccount
  readonly #keepsNatCopies: boolean
  readonly #classifier: ConnectionClassifier
  readonly #table = new ConnectionTable()
  readonly #waiting = new Set<TrackedConnection>()
  readonly #progress: Progress = { packets: 0, bytes: 0 }
  /** Which of several captures the segments are from. */
  #part = 0
  #hasSeveralParts = false
  #now = 0

  constructor(
    ports: Ports,
    onConnection: OnConnection,
    account = new CaptureAccount(),
    keepsNatCopies = false,
  ) {
    this.#keepsNatCopies = keepsNatCopies
    this.#account = account
    this.#ports = ports
    this.#classifier = new ConnectionClassifier(ports, onConnection)
  }

  /** The next segments are from another capture. */
  setPart(part: number): void {
    this.#hasSeveralParts ||= part !== this.#part
    this.#part = part
  }

  /**
   * The ports to watch instead, if an nsqd was detected on another port and ignored connections have payload on that
   * port or the next, where its HTTP API usually is. Otherwise empty.
   */
  get overlookedPorts(): number[] {
    const detected = [...this.#classifier.detectedPorts]
    const ignored = detected
      .flatMap((port) => (this.#ports.isRequest === undefined ? [port, port + 1] : [port]))
      .filter((port) => this.otherPorts.has(port))
    return ignored.length === 0 ? [] : [...new Set([...this.#ports.nsqd, ...detected, ...ignored])]
  }

  /** TCP segments so far. */
  get segments(): number {
    return this.#progress.packets
  }

  segment(
    buffer: Buffer,
    addresses: number,
    addressBytes: number,
    from: number,
    to: number,
    missing: number,
    at: number,
  ): void {
    this.#progress.packets++
    this.#now = at
    if (this.#progress.packets % SWEEP_PACKETS === 0) this.tick(at)
    const headerBytes = (buffer[from + 12]! >> 4) * 4
    if (headerBytes < MIN_HEADER_BYTES) return
    const length = to + missing - from - headerBytes
    if (length < 0) return

    const flags = buffer[from + 13]!
    const found = this.#table.find(buffer, addresses, addressBytes, from)
    let route = found
    if (found === undefined || (flags & SYN && isOther(found, buffer.readUInt32BE(from + 4)))) {
      if (flags & RST) return
      if (!this.#ports.others && !this.#isWatched(buffer, from)) {
        this.otherPorts.add(buffer, from, length)
        return
      }
      if (found !== undefined) this.#replace(found, at)
      const key = keyOf(buffer, addresses, addressBytes, from)
      route = this.#open(
        key,
        fingerprintOf(buffer, addresses, addressBytes, from, to),
        buffer,
        from,
        at,
      )
    }
    const { connection, side } = route!
    connection.lastAt = at
    this.#table.touch(connection)
    if (!connection.isIgnored) {
      const data = Math.min(from + headerBytes, to)
      this.#receive(connection, side, buffer, from, data, to, length - (to - data), at)
    }
    if (connection.isIgnored) this.otherPorts.add(buffer, from, length)
  }

  /** Counts the segments inside tunnels, when these are not decoded. A tunnel's endpoint also captures them plain. */
  readonly tunnelled: SegmentSink = {
    segment: (buffer, addresses, addressBytes, from, to, missing) => {
      if (!this.#isWatched(buffer, from)) return
      if (this.#table.find(buffer, addresses, addressBytes, from) !== undefined) return
      const length = to + missing - from - (buffer[from + 12]! >> 4) * 4
      this.#account.undecodedBytes.tunnel += Math.max(0, length)
    },
  }

  /** Sweeps stalled and idle connections. In a live capture, call it periodically. @param at capture time */
  tick(at: number): void {
    for (const connection of this.#waiting) {
      connection.settle(at, this.#progress)
      if (!connection.isWaiting) this.#waiting.delete(connection)
    }
    for (
      let { oldest } = this.#table;
      oldest !== undefined && (at - oldest.lastAt > IDLE_US || this.#table.size > MAX_CONNECTIONS);
      { oldest } = this.#table
    ) {
      this.#forget(oldest, at, 'idle')
    }
  }

  /** Flushes and ends all connections, at the end of the capture. */
  end(): void {
    for (let { oldest } = this.#table; oldest !== undefined; { oldest } = this.#table) {
      this.#forget(oldest, this.#now, 'capture-end')
    }
  }

  #isWatched(buffer: Buffer, header: number): boolean {
    const { nsqd } = this.#ports
    return (
      nsqd.includes(buffer.readUInt16BE(header)) || nsqd.includes(buffer.readUInt16BE(header + 2))
    )
  }

  #open(key: Buffer, fingerprint: Fingerprint, buffer: Buffer, header: number, at: number): Route {
    const flags = buffer[header + 13]!
    const isSyn = (flags & SYN) !== 0
    const sequence = buffer.readUInt32BE(header + 4) + Number(isSyn)
    const acknowledged = flags & ACK ? buffer.readUInt32BE(header + 8) : undefined
    const segment = { key, sequence, acknowledged, isSyn, fingerprint, part: this.#part }
    const original = this.#keepsNatCopies
      ? undefined
      : findOriginal(this.#table.newest, segment, this.#hasSeveralParts)
    if (original !== undefined) {
      const { connection, side } = original
      this.#classifier.addAlias(connection, side === 0 ? key : reversed(key))
      return this.#table.addRoutes(connection, key, side)
    }
    const connection = new TrackedConnection(key, fingerprint, this.#part, at)
    this.#classifier.prepare(connection)
    return this.#table.add(connection, key)
  }

  /** The addresses of a route now belong to a new connection. */
  #replace({ connection, key, side }: Route, at: number): void {
    const isAlias = !connection.key.equals(side === 0 ? key : reversed(key))
    if (isAlias) this.#table.removeRoutes(connection, key)
    else this.#forget(connection, at, 'idle')
  }

  #forget(connection: TrackedConnection, at: number, how: StreamEnd): void {
    this.#table.remove(connection)
    this.#waiting.delete(connection)
    if (!connection.isIgnored) connection.end(at, how, this.#progress)
    if (connection.isIgnored) return
    const [a, b] = connection.halves
    const usedBytes = a.position - a.missingBytes + b.position - b.missingBytes
    this.#account.duplicateBytes += connection.segmentBytes - usedBytes
  }

  #receive(
    connection: TrackedConnection,
    side: Side,
    buffer: Buffer,
    header: number,
    from: number,
    to: number,
    missing: number,
    at: number,
  ): void {
    const flags = buffer[header + 13]!
    if (flags & RST) {
      connection.end(at, 'rst', this.#progress)
      return
    }
    const half = connection.halves[side]
    const other = connection.halves[side === 0 ? 1 : 0]
    if (flags & SYN) connection.opened(flags & ACK ? (side === 0 ? 1 : 0) : side)
    // A SYN takes one sequence number.
    const sequence = buffer.readUInt32BE(header + 4) + (flags & SYN ? 1 : 0)
    if (!half.isStarted) {
      const length = to - from + missing
      const isBare = connection.isMidStream && (flags & (SYN | FIN | PSH)) === 0
      // The keep-alive probe of Windows has one zero byte, which is not part of the stream.
      const isProbe = isBare && length === 1 && buffer[from] === 0
      half.start(isProbe ? sequence + 1 : sequence)
      half.mayBeProbed = isBare && length === 0
    } else if (half.mayBeProbed) half.checkProbe(sequence)
    const start = half.positionOf(sequence)
    let after = 0
    if (flags & ACK) {
      const acknowledged = buffer.readUInt32BE(header + 8)
      if (!other.isStarted) {
        other.start(acknowledged)
        // The other side may have sent bytes before this acknowledgement.
        if (start > 0) connection.isMidStream = true
      } else if (other.mayBeProbed) other.checkProbe(acknowledged)
      after = other.acknowledge(acknowledged)
    }
    const end = start + to - from + missing
    connection.segmentBytes += to - from
    if (start < 0 || half.isEnded) this.#countLate(connection, half, start, end - missing)
    // A copy of a segment from another capture is not a retransmission.
    const isCopy = connection.part !== this.#part && end <= half.position
    if (end > start && !half.isEnded && !isCopy) {
      connection.part = this.#part
      const bytes = buffer.subarray(from, to)
      if (half.isNext(start) && after <= other.position) {
        if (to > from) half.takeCurrent(bytes, at)
        if (missing > 0) half.skipTo(end, at, true)
      } else {
        hold(half, { from: start, to: end - missing, bytes, at, after }, missing, this.#progress)
        if (holdsTooMuch(half, this.#progress)) connection.giveUp(at, this.#progress)
      }
    }
    if (flags & FIN) half.finish(end)
    if (connection.isWaiting || half.position >= half.finAt || other.position >= other.finAt) {
      connection.settle(at, this.#progress)
      if (connection.isWaiting) this.#waiting.add(connection)
    }
  }

  /** Counts bytes that precede the first captured ones, or follow the end of their direction. */
  #countLate(connection: TrackedConnection, half: HalfStream, start: number, end: number): void {
    // A keep-alive probe repeats one byte.
    if (end - start <= 1) return
    const before = Math.max(0, Math.min(end, 0) - start)
    const after = half.isEnded ? Math.max(0, end - Math.max(start, half.position)) : 0
    this.#account.undecodedBytes.late += before + after
    connection.segmentBytes -= before + after
  }
}

/** Whether a SYN with this number opens another connection with the same ports. */
function isOther({ connection, side }: Route, sequence: number): boolean {
  const half = connection.halves[side]
  return half.isStarted && half.first !== ((sequence + 1) | 0)
}
