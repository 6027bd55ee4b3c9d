import type { Socket } from 'node:net'

import {
  type ConnectionMemory,
  hostPort,
  type Logger,
  type MemoryHolder,
  type Timers,
} from '@tsq/daemon'
import { MAGIC_V1, ProtocolError } from '@tsq/protocol'

import type { NodeIdentity, RegisteredNode } from '../registry/records.ts'
import type { Registry } from '../registry/registry.ts'
import { bump, type Counters } from '../stats/counters.ts'
import { execute } from './commands.ts'
import { beginsTls } from './first-byte.ts'
import { Input } from './input.ts'
import type { SessionLimits } from './limits.ts'
import { encodeReply } from './reply.ts'
import type { CommandContext, Self } from './commands/context.ts'

const MAGIC_BYTES = 4

/** What a session needs from its nsqlookupd. */
export interface SessionHost {
  readonly registry: Registry
  readonly counters: Counters
  readonly logger: Logger
  readonly limits: SessionLimits
  readonly timers: Timers
  readonly memory: ConnectionMemory
  readonly self: Self
  sessionClosed(session: PeerSession): void
}

/** One connection from an nsqd: parses its commands, runs them and sends the replies in order. */
export class PeerSession implements CommandContext, MemoryHolder {
  /** `ip:port`; `@` over a Unix socket. */
  readonly peer: string
  /** Undefined until IDENTIFY, and again once the connection is lost. */
  node: RegisteredNode | undefined
  heldBytes = 0
  readonly #socket: Socket
  readonly #host: SessionHost
  readonly #input = new Input()
  /** Why this peer is refused. It is sent instead of the first reply. */
  readonly #problem: string | undefined
  #hasMagic = false
  /** Set after an error or a disconnect. Further input is dropped. */
  #isClosing = false
  #isClosed = false
  /** Reading is paused until the peer has read its replies. */
  #isStalled = false
  #cancelTimer: (() => void) | undefined
  /** What the timer waits for. A command that arrives in pieces doesn't restart it. */
  #awaited = ''

  constructor(socket: Socket, host: SessionHost, problem?: string) {
    this.#socket = socket
    this.#problem = problem
    this.#host = host
    const { remoteAddress, remotePort } = socket
    this.peer = remoteAddress === undefined ? '@' : hostPort(remoteAddress, remotePort ?? 0)
    this.logger.info(`TCP: new client(${this.peer})`)
    this.#await('the protocol magic', host.limits.magicTimeoutMs)
    socket.on('data', (chunk: Buffer) => this.#read(chunk))
    socket.on('end', () => this.#ended())
    socket.on('drain', () => this.#drained())
    socket.on('error', (error) =>
      this.logger.debug(`[${this.peer}] connection failed - ${error.message}`),
    )
    socket.on('close', () => this.#closed())
  }

  get registry(): Registry {
    return this.#host.registry
  }

  get counters(): Counters {
    return this.#host.counters
  }

  get logger(): Logger {
    return this.#host.logger
  }

  get limits(): SessionLimits {
    return this.#host.limits
  }

  get self(): Self {
    return this.#host.self
  }

  // ---- Called by commands ----

  identified(identity: NodeIdentity): void {
    this.node = this.registry.addNode(identity)
    const { broadcastAddress, tcpPort, httpPort, version } = identity
    this.logger.info(
      `CLIENT(${this.peer}): IDENTIFY Address:${broadcastAddress} TCP:${tcpPort} HTTP:${httpPort} Version:${version}`,
    )
  }

  logChange(verb: 'REGISTER' | 'UNREGISTER', topicName: string, channelName = ''): void {
    if (!this.logger.isEnabled('info')) return
    const category = channelName === '' ? 'topic' : 'channel'
    this.logger.info(
      `DB: client(${this.peer}) ${verb} category:${category} key:${topicName} subkey:${channelName}`,
    )
  }

  // ---- Input ----

  #read(chunk: Buffer): void {
    if (this.#isClosing) return
    this.#input.push(chunk)
    this.#executeAll()
    this.#countHeld()
  }

  #ended(): void {
    if (this.#isClosing) return
    this.#input.isEnded = true
    this.#executeAll()
    if (!this.#isStalled) this.close()
  }

  #executeAll(): void {
    if (this.#isClosing || this.#isStalled) return
    const replies: Buffer[] = []
    try {
      let reply = this.#next()
      while (reply !== undefined) {
        replies.push(reply)
        reply = this.#next()
      }
    } catch (error) {
      this.#refuse(error, replies)
      return
    }
    this.#input.compact()
    this.#send(replies)
    if (!this.#isStalled) this.#awaitMore()
  }

  /** Runs the next command and returns its reply; undefined if there is no complete command. */
  #next(): Buffer | undefined {
    const input = this.#input
    if (!this.#hasMagic && !this.#readMagic()) return undefined
    const line = input.readLine(this.limits.maxLineBytes)
    if (line.kind === 'more') return undefined
    if (line.kind === 'tooLong') {
      throw new ProtocolError(
        'E_INVALID',
        `line too long, the limit is ${this.limits.maxLineBytes} bytes`,
      )
    }
    const reply = execute(this, line.text, input)
    if (reply === undefined) input.rewind()
    else input.commit()
    return reply
  }

  #readMagic(): boolean {
    const magic = this.#input.readBytes(MAGIC_BYTES)
    if (magic === undefined) return false
    if (magic.toString('latin1') !== MAGIC_V1) {
      this.logger.error(`client(${this.peer}) ${describeMagic(magic)}`, { about: 'client' })
      throw new ProtocolError('E_BAD_PROTOCOL', '')
    }
    this.logger.info(`CLIENT(${this.peer}): desired protocol magic '${MAGIC_V1}'`)
    if (this.#problem !== undefined) throw new ProtocolError('E_INVALID', this.#problem)
    this.#input.commit()
    this.#hasMagic = true
    return true
  }

  // ---- Output ----

  #send(replies: readonly Buffer[]): void {
    if (replies.length === 0) return
    this.#stopWaiting()
    if (this.#socket.write(Buffer.concat(replies))) return
    this.#isStalled = true
    this.#socket.pause()
    this.#await('the peer to read responses', this.limits.sendTimeoutMs)
  }

  #drained(): void {
    if (!this.#isStalled) return
    this.#isStalled = false
    this.#socket.resume()
    this.#executeAll()
    this.#countHeld()
    if (this.#input.isEnded && !this.#isStalled) this.close()
  }

  /** Sends the pending replies and the error, then closes after giving the peer time to read them. */
  #refuse(error: unknown, replies: readonly Buffer[]): void {
    const protocolError = this.#toProtocolError(error)
    bump(this.counters.errors, protocolError.code)
    this.#release()
    this.#await('the peer to close', this.limits.lingerMs)
    this.#socket.end(Buffer.concat([...replies, encodeReply(protocolError.message)]))
    this.#socket.resume()
  }

  #toProtocolError(error: unknown): ProtocolError {
    if (error instanceof ProtocolError) {
      // One character for each byte; the log shows it as UTF-8.
      const text = Buffer.from(error.message, 'latin1').toString()
      const cause = error.cause instanceof Error ? ` - ${error.cause.message}` : ''
      this.logger.error(`[${this.peer}] - ${text}${cause}`, { about: 'client' })
      return error
    }
    this.logger.error(`[${this.peer}] - command failed`, {
      err: error,
      stack: error instanceof Error ? error.stack : String(error),
    })
    return new ProtocolError('E_INVALID', 'internal error')
  }

  #countHeld(): void {
    if (this.#isClosing) return
    this.#host.memory.set(this, this.#input.heldBytes + this.#socket.writableLength)
  }

  closeForMemory(): void {
    this.logger.warn(`[${this.peer}] - closing, connection memory limit exceeded`)
    this.#release()
    this.#socket.destroy()
  }

  // ---- Timeouts ----

  #awaitMore(): void {
    if (!this.#hasMagic) return
    if (this.#input.heldBytes > 0) {
      this.#await('the rest of a command', this.limits.commandTimeoutMs)
    } else if (this.node === undefined) {
      this.#stopWaiting()
      this.#await('a command', this.limits.unidentifiedTimeoutMs)
    } else {
      this.#stopWaiting()
    }
  }

  #await(what: string, ms: number): void {
    if (this.#awaited === what) return
    this.#stopWaiting()
    this.#awaited = what
    this.#cancelTimer = this.#host.timers.after(ms, () => this.#timedOut(what))
  }

  #stopWaiting(): void {
    this.#cancelTimer?.()
    this.#awaited = ''
  }

  #timedOut(what: string): void {
    if (!this.#isClosing) {
      this.counters.timeouts += 1
      this.logger.info(`[${this.peer}] - closing, timed out waiting for ${what}`)
    }
    this.#socket.destroy()
  }

  // ---- Closing ----

  /** Flushes the replies and closes. */
  close(): void {
    this.#release()
    this.#await('responses to be sent', this.limits.lingerMs)
    this.#socket.destroySoon()
  }

  #release(): void {
    this.#isClosing = true
    this.#input.clear()
    this.#host.memory.set(this, 0)
    if (this.node === undefined) return
    this.registry.removeNode(this.node)
    this.node = undefined
  }

  #closed(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#stopWaiting()
    this.#release()
    this.logger.info(`PROTOCOL(V1): [${this.peer}] exiting ioloop`)
    this.#host.sessionClosed(this)
  }
}

function describeMagic(magic: Buffer): string {
  if (beginsTls(magic))
    return 'attempted TLS, but no certificate is configured (--tls-cert, --tls-key)'
  return `bad protocol magic '${magic.toString()}'`
}
