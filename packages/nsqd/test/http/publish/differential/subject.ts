// nsqd's HTTP server, publish routes and broker, without sockets or a disk.

import { Duplex } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'

import {
  Broker,
  type Clock,
  MemoryFiles,
  SILENT_LOGGER,
  TimeSlicer,
  writeNanoseconds,
} from '@tsq/broker'
import { ConnectionMemory, HttpServer, type Route, silentLogger, withDefaults } from '@tsq/daemon'
import { frameBytesAt, parseChannelName, parseTopicName } from '@tsq/protocol'
import { Random } from '@tsq/testing'

import type { Authenticator } from '../../../../src/auth/authenticator.ts'
import { Grant } from '../../../../src/auth/grant.ts'
import { HttpAuth } from '../../../../src/auth/http-auth.ts'
import { Refusals } from '../../../../src/flow/refusals.ts'
import type { HttpHost } from '../../../../src/http/host.ts'
import { requireAuth } from '../../../../src/http/middleware/require-auth.ts'
import { publishRoutes } from '../../../../src/http/publish/publish-routes.ts'
import { nsqdOptions, nsqdRules } from '../../../../src/options/options.ts'
import { allowAll } from '../../../support/fake-auth-server.ts'
import { MAX_BODY_SIZE, MAX_MSG_SIZE } from './streams.ts'

const OPTIONS = {
  ...withDefaults(nsqdOptions, { ackAfter: 'write' }, nsqdRules),
  dataPath: '/data',
  maxMsgSize: MAX_MSG_SIZE,
  maxBodySize: MAX_BODY_SIZE,
}
const WALL_MS = 1_700_000_000_000
const CLOCK: Clock = {
  now: () => 0,
  wallMs: () => WALL_MS,
  stamp: (target) => writeNanoseconds(WALL_MS, target),
  after: () => () => {},
  soon: (run) => void setImmediate(run),
}
const GRANT = new Grant(allowAll())
/** They stand for the other routes, and show what a handler gets. One responds at once, and the others later. */
const ECHOES: readonly Route[] = [
  { method: 'GET', path: '/message', handle: ({ url }) => ({ url }) },
  { method: 'POST', path: '/message/cancel', handle: ({ body }) => nextTurn(body.toString('hex')) },
  { method: 'PUT', path: '/topic/settings', handle: ({ body }) => nextTurn(`é ${body.length}`) },
]
/** A connection that is still open this many turns after its last input is stuck. */
const MAX_TURNS = 1_000

/** A piece of input, and how many turns of the event loop pass after it. */
export type Arrival = readonly [bytes: Buffer, turns: number]

class FakeSocket extends Duplex {
  output = ''
  readonly #isSlow: boolean

  constructor(isSlow: boolean) {
    super()
    this.#isSlow = isSlow
  }

  override _read(): void {}

  override _write(bytes: Buffer, _encoding: string, written: () => void): void {
    this.output += bytes.toString('latin1')
    if (this.#isSlow) setImmediate(written)
    else written()
  }

  destroySoon(): void {
    this.end(() => this.destroy())
  }
}

export class Subject implements AsyncDisposable {
  readonly memory = new ConnectionMemory(Infinity)
  readonly #broker: Broker
  /** By topic, the first message that has not been reported. */
  readonly #reported = new Map<string, number>()
  #server!: HttpServer
  /** Advances with each connection, so that grants and rate limits expire. */
  #authMs = 0

  static async start(hasFastPath: boolean, hasAuth: boolean): Promise<Subject> {
    const subject = new Subject()
    const logger = silentLogger()
    const host = {
      options: OPTIONS,
      broker: subject.#broker,
      flow: { refusals: new Refusals(subject.#broker) },
      slicer: new TimeSlicer(CLOCK),
      logger,
    }
    const routes = [...publishRoutes(host as HttpHost), ...ECHOES]
    subject.#server = await HttpServer.start({
      address: '127.0.0.1:0',
      routes: hasAuth ? requireAuth(routes, subject.#makeAuth()) : routes,
      logger,
      memory: subject.memory,
      fastPath: hasFastPath ? { writesDirectly: true } : undefined,
    })
    return subject
  }

  private constructor() {
    const files = new MemoryFiles(CLOCK)
    files.makeFolder(OPTIONS.dataPath)
    const random = new Random(1)
    this.#broker = new Broker(
      { ...OPTIONS, prefersNear: false },
      { files, clock: CLOCK, random: () => random.next(), logger: SILENT_LOGGER },
    )
    this.#broker.topic(parseTopicName('a')!).channel(parseChannelName('c')!)
  }

  #makeAuth(): HttpAuth {
    const servers: Authenticator = {
      clock: { ...CLOCK, now: () => this.#authMs },
      authenticate: (secret) => nextTurn(/^s[0-2]$/.test(secret.toString()) ? GRANT : undefined),
    }
    return new HttpAuth(servers)
  }

  get fastCount(): number {
    return this.#server.fastPathCounts.fast
  }

  /** Sends the input on a new connection and half-closes it. Returns all output. */
  async exchange(arrivals: readonly Arrival[], readsSlowly: boolean): Promise<string> {
    this.#authMs += GRANT.ttlMs
    const socket = new FakeSocket(readsSlowly)
    this.#server.accept(socket)
    for (const [bytes, turns] of arrivals) {
      // A copy, so that one path cannot affect the other.
      socket.push(Buffer.from(bytes))
      for (let i = 0; i < turns; i++) await nextTurn()
    }
    socket.push(null)
    for (let i = 0; i < MAX_TURNS && !socket.closed; i++) await nextTurn()
    if (!socket.closed) throw new Error('the connection stays open')
    return socket.output
  }

  /** The messages stored since the last call: topic, due time and the whole frame. */
  takeStored(): string[] {
    const stored: string[] = []
    for (const { name, own } of this.#broker.list()) {
      // Protected, but the only synchronous view of whole frames.
      const tail = own.log['tail']
      const first = this.#reported.get(name) ?? tail.firstSequence
      for (let sequence = first; sequence < tail.endSequence; sequence++) {
        const chunk = tail.chunkAt(sequence)!
        const at = chunk.offsetOf(sequence)
        const frame = chunk.bytes.toString('latin1', at, at + frameBytesAt(chunk.bytes, at))
        stored.push(`${name} ${chunk.dueMsOf(sequence)} ${frame}`)
      }
      this.#reported.set(name, tail.endSequence)
    }
    return stored
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.close()
    await this.#broker.close()
  }
}
