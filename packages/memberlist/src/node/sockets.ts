import { createSocket, type RemoteInfo, type Socket as PacketSocket } from 'node:dgram'
import { lookup } from 'node:dns'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

import { formatAddress, formatEndpoint, parseAddress } from '../core/address.ts'
import type { Endpoint, Network, Stream, StreamListener } from '../core/environment.ts'
import { MemberlistError } from '../errors.ts'

/** The kernel lowers this to its own limit, which is what Go uses. Node's default is 511. */
const BACKLOG = 65_535

/** Attempts to find an ephemeral port that is free for both TCP and UDP. */
const MAX_TRIES = 10
const RECEIVE_BUFFER_BYTES = 2 * 1_024 * 1_024

/** Handles inbound packets and connections. */
export interface Receiver {
  receivePacket(packet: Buffer, from: Endpoint): void
  accept(stream: Stream, from: Endpoint): StreamListener
}

/** A UDP socket and a TCP server on the same port. */
export class Sockets implements Network {
  readonly #server: Server
  readonly #packets: PacketSocket
  readonly #isIpv6: boolean
  readonly #prefersIpv4: boolean
  readonly #open = new Set<Socket>()
  /** The callers that wait for each lookup. Node runs only two at a time, so repeated slow ones would block the whole process's. */
  readonly #lookups = new Map<string, ((addresses: readonly string[]) => void)[]>()
  #isClosed = false

  private constructor(server: Server, packets: PacketSocket, prefersIpv4: boolean) {
    this.#server = server
    this.#packets = packets
    this.#isIpv6 = packets.address().family === 'IPv6'
    this.#prefersIpv4 = prefersIpv4
  }

  /**
   * @param port 0 for an ephemeral port
   * @throws {MemberlistError} `ERR_BIND`
   */
  static async open(address: string, port: number): Promise<Sockets> {
    for (let tries = 1; ; tries++) {
      const server = createServer({ noDelay: true })
      let packets: PacketSocket | undefined
      try {
        // As in Go, 0.0.0.0 includes IPv6 where the system has it. Node does that when it is given
        // no host.
        server.listen({ ...(address !== '0.0.0.0' && { host: address }), port, backlog: BACKLOG })
        await once(server, 'listening')
        const bound = server.address() as AddressInfo
        packets = createSocket(bound.family === 'IPv6' ? 'udp6' : 'udp4')
        packets.bind({ address: bound.address, port: bound.port })
        await once(packets, 'listening')
        return new Sockets(server, packets, !address.includes(':'))
      } catch (cause) {
        server.close()
        packets?.close()
        if (
          port === 0 &&
          tries < MAX_TRIES &&
          (cause as NodeJS.ErrnoException).code === 'EADDRINUSE'
        ) {
          continue
        }
        const text = `cannot listen on ${formatEndpoint(address, port)}: ${(cause as Error).message}`
        throw new MemberlistError('ERR_BIND', text, cause)
      }
    }
  }

  get port(): number {
    return this.#packets.address().port
  }

  /** @param onError called for errors of the listening sockets */
  start(receiver: Receiver, onError: (error: Error) => void): void {
    try {
      this.#packets.setRecvBufferSize(RECEIVE_BUFFER_BYTES)
    } catch {
      // The system's limit is lower; keep the default size.
    }
    this.#packets.on('message', (packet: Buffer, { address, port }: RemoteInfo) => {
      receiver.receivePacket(packet, { address: normalized(address), port })
    })
    this.#packets.on('error', onError)
    this.#server.on('error', onError)
    this.#server.on('connection', (socket) => {
      const { remoteAddress, remotePort } = socket
      if (remoteAddress === undefined || remotePort === undefined) {
        // The peer has already disconnected.
        socket.destroy()
        return
      }
      const from = { address: normalized(remoteAddress), port: remotePort }
      listen(socket, receiver.accept(this.#streamOf(socket), from))
    })
  }

  #streamOf(socket: Socket): Stream {
    this.#open.add(socket)
    socket.once('close', () => this.#open.delete(socket))
    return {
      write: (bytes) => void socket.write(bytes),
      end: () => void socket.end(),
      abort: () => void socket.destroy(),
    }
  }

  send(packet: Buffer, { address, port }: Endpoint): void {
    if (this.#isClosed) return
    const isOther = this.#isIpv6 && !address.includes(':')
    // A failed send is treated like packet loss, which probes detect.
    this.#packets.send(packet, port, isOther ? `::ffff:${address}` : address, () => {})
  }

  connect({ address, port }: Endpoint, listener: StreamListener): Stream {
    const socket = connect({ host: address, port, noDelay: true })
    listen(socket, listener)
    return this.#streamOf(socket)
  }

  resolve(host: string, done: (addresses: readonly string[]) => void): void {
    const waiting = this.#lookups.get(host) ?? []
    if (waiting.push(done) > 1) return
    this.#lookups.set(host, waiting)
    lookup(host, { all: true, family: this.#isIpv6 ? 0 : 4 }, (error, found) => {
      this.#lookups.delete(host)
      const all =
        error === null ? [...new Set(found.map(({ address }) => normalized(address)))] : []
      const ipv4 = all.filter((address) => !address.includes(':'))
      for (const one of waiting) one(this.#prefersIpv4 && ipv4.length > 0 ? ipv4 : all)
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    const closed = [once(this.#server, 'close'), once(this.#packets, 'close')]
    this.#server.close()
    this.#packets.close()
    for (const socket of this.#open) socket.destroy()
    await Promise.all(closed)
  }
}

function listen(socket: Socket, listener: StreamListener): void {
  let error: Error | undefined
  socket.on('data', (chunk: Buffer) => listener.onBytes(chunk))
  socket.on('error', (reason) => (error = reason))
  socket.on('close', () => listener.onClose(error))
}

function normalized(address: string): string {
  const bytes = parseAddress(address)
  return (bytes && formatAddress(bytes)) ?? address
}
