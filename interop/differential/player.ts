// Plays a script against one nsqd, step by step, and returns the observations with all variable parts masked.
import { Agent, type ClientRequest, type IncomingMessage, request } from 'node:http'
import { Agent as SecureAgent, request as requestSecurely } from 'node:https'
import { connect } from 'node:net'
import { text as readText } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { Connection, GIVE_UP_MS, readDelivery, type UpgradeOptions } from './connection.ts'
import { http as httpStep, topicQuery } from './http.ts'
import { maskBody } from './masks.ts'
import { describeQueues, isAtRest, type TopicStats } from './queues.ts'
import {
  type ClientCertificate,
  type HttpStep,
  MAGIC,
  type Part,
  type Step,
  type Upgrade,
  type Via,
} from './script.ts'

const POLL_MS = 3
const UNKNOWN_ID = '0000000000000000'
const RESPONSE = 0
const MESSAGE = 2
const HEARTBEAT = '_heartbeat_'
/** A command that fails and has no effect. Its error shows that the commands before it have run. */
const MARKER = 'TOUCH ffffffffffffffff'
/** The errors after which a connection stays open. */
const SURVIVABLE = /^1 E_(FIN|REQ|TOUCH)_FAILED /

/** What one step made visible. */
export interface Observation {
  /** Per changed connection: its responses in order, its messages (`attempts body`) sorted, and its state. */
  readonly connections: Readonly<Record<number, Seen>>
  readonly http: HttpSeen | undefined
  /** Where the messages of the affected topics are. */
  readonly queues: readonly string[]
}

export interface Seen {
  readonly responses: readonly string[]
  readonly messages: readonly string[]
  readonly state: 'open' | 'ended' | 'reset'
}

export interface HttpSeen {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

const COMPARED_HEADERS = ['content-type', 'x-nsq-content-type', 'allow', 'location']

/** A TLS client's certificate, in PEM. */
export interface ClientKeys {
  readonly cert: Buffer
  readonly key: Buffer
}

export type Keys = Readonly<Record<Exclude<ClientCertificate, 'none'>, ClientKeys>>

interface Addresses {
  readonly tcpAddress: string
  readonly httpAddress: string
  readonly httpsAddress: string
}

/** An nsqd to play scripts against. */
export class Player implements AsyncDisposable {
  readonly #nsqd: Addresses
  readonly #keys: Keys
  readonly #agent = new Agent({ keepAlive: true })
  readonly #secureAgent: SecureAgent

  constructor(nsqd: Addresses, keys: Keys) {
    this.#nsqd = nsqd
    this.#keys = keys
    this.#secureAgent = new SecureAgent({
      keepAlive: true,
      rejectUnauthorized: false,
      ...keys.good,
    })
  }

  begin(): Play {
    const bytes = (sent: Buffer): Promise<HttpSeen> => sendBytes(this.#nsqd.httpAddress, sent)
    return new Play(this.#nsqd.tcpAddress, this.#keys, (step) => this.#http(step), bytes)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy()
    this.#secureAgent.destroy()
  }

  #http(step: HttpStep): Promise<HttpSeen> {
    const { httpAddress, httpsAddress } = this.#nsqd
    const { method, target: path, body, isChunked, via } = step
    const [hostname = '', port] = (via === 'http' ? httpAddress : httpsAddress).split(':')
    const headers = isChunked || body.length === 0 ? {} : { 'content-length': String(body.length) }
    const options = { hostname, port: Number(port), method, path, headers }
    return new Promise((resolve) => {
      const fail = ({ code }: NodeJS.ErrnoException): void =>
        resolve({ status: 0, headers: {}, body: `no answer: ${code}` })
      const onResponse = (response: IncomingMessage): void => {
        readResponse(response).then(resolve, fail)
      }
      const outgoing: ClientRequest =
        via === 'https'
          ? requestSecurely({ ...options, agent: this.#secureAgent }, onResponse)
          : request({ ...options, agent: this.#agent }, onResponse)
      outgoing.on('error', fail)
      if (isChunked) {
        outgoing.setHeader('transfer-encoding', 'chunked')
        outgoing.write(body.subarray(0, body.length >> 1))
        outgoing.end(body.subarray(body.length >> 1))
      } else outgoing.end(body)
    })
  }
}

async function readResponse(response: IncomingMessage): Promise<HttpSeen> {
  const body = await readText(response)
  const headers: Record<string, string> = {}
  for (const name of COMPARED_HEADERS) {
    const value = response.headers[name]
    if (typeof value === 'string') headers[name] = value
  }
  return { status: response.statusCode ?? 0, headers, body }
}

/** The statuses of the responses to raw bytes that need not be valid HTTP. */
function sendBytes(address: string, bytes: Buffer): Promise<HttpSeen> {
  const [host = '', port] = address.split(':')
  const socket = connect({ host, port: Number(port), allowHalfOpen: true })
  socket.setTimeout(GIVE_UP_MS, () => socket.destroy())
  socket.on('error', () => undefined)
  let response = ''
  socket.on('data', (part: Buffer) => (response += part.toString('latin1')))
  socket.end(bytes)
  return new Promise((resolve) => {
    socket.on('end', () => socket.destroy())
    socket.on('close', () => {
      const statuses = [...response.matchAll(/^HTTP\/1\.[01] (\d+)/gm)].map((match) => match[1])
      resolve({ status: 0, headers: {}, body: statuses.join(' ') })
    })
  })
}

/** What a connection has received since the step began. */
interface Arrived {
  readonly responses: string[]
  readonly messages: string[]
  hasMarker: boolean
}

/** One script in progress on one nsqd. */
export class Play {
  readonly #address: string
  readonly #keys: Keys
  readonly #http: (step: HttpStep) => Promise<HttpSeen>
  readonly #bytes: (bytes: Buffer) => Promise<HttpSeen>
  readonly #connections = new Map<number, Connection>()
  /** Ids by connection and body. */
  readonly #ids = new Map<string, string>()
  readonly #bodies = new Map<string, string>()
  readonly #arrived = new Map<number, Arrived>()
  #before: ReadonlyMap<number, Connection['state']> = new Map()
  /** How many messages each connection has received. */
  readonly #received = new Map<number, number>()
  #httpSeen: HttpSeen | undefined
  #topics: readonly TopicStats[] = []

  constructor(
    address: string,
    keys: Keys,
    http: (step: HttpStep) => Promise<HttpSeen>,
    bytes: (bytes: Buffer) => Promise<HttpSeen>,
  ) {
    this.#bytes = bytes
    this.#address = address
    this.#keys = keys
    this.#http = http
  }

  /** Performs a step, and waits until nsqd has run it, where that can be told. */
  async take(step: Step): Promise<void> {
    this.#arrived.clear()
    this.#httpSeen = undefined
    this.#topics = []
    this.#before = new Map([...this.#connections].map(([on, { state }]) => [on, state]))
    switch (step.kind) {
      case 'open': {
        const connection = await Connection.open(this.#address)
        this.#connections.set(step.on, connection)
        this.#before = new Map([...this.#before, [step.on, 'open']])
        await connection.send(step.magic)
        if (!step.magic.equals(MAGIC)) await this.#awaitResponse(step.on)
        return
      }
      case 'send':
        await this.#send(step)
        if (isMarked(step)) await this.#await(step.on, ({ hasMarker }) => hasMarker)
        else if (step.hasResponse) await this.#awaitResponse(step.on)
        return
      case 'shut':
        this.#connections.get(step.on)?.shut()
        await this.#await(step.on, () => false)
        return
      case 'close':
        this.#connections.get(step.on)?.close()
        this.#connections.delete(step.on)
        return
      case 'bytes':
        this.#httpSeen = await this.#bytes(step.bytes)
        return
      case 'wait':
        await sleep(step.ms)
        return
      case 'http':
        await this.call(step)
    }
  }

  async #send(step: Step & { readonly kind: 'send' }): Promise<void> {
    const { on, parts, upgrade, isRaw } = step
    const connection = this.#connections.get(on)
    const bytes = this.#bytesOf(on, isMarked(step) ? [...parts, Buffer.from(`${MARKER}\n`)] : parts)
    if (upgrade !== undefined) await connection?.identify(bytes, this.#upgradeOptionsOf(upgrade))
    else if (isRaw === true) connection?.sendGarbage(bytes)
    else await connection?.send(bytes)
  }

  #upgradeOptionsOf({ tlsVersion, cipher, certificate, ...rest }: Upgrade): UpgradeOptions {
    const keys = certificate === 'none' ? {} : this.#keys[certificate]
    const tls = { minVersion: tlsVersion, maxVersion: tlsVersion, ciphers: cipher, ...keys }
    return { ...rest, tls }
  }

  async call(step: HttpStep): Promise<void> {
    const seen = await this.#http(step)
    const ports = new Map([...this.#connections].map(([on, { localPort }]) => [localPort, on]))
    this.#httpSeen = { ...seen, body: maskBody(step.target, seen.body, ports) }
  }

  /** Reads the state of the topics, for `observe` and `isAtRest`. */
  async readQueues(topics: readonly string[], via: Via): Promise<void> {
    const read = async (topic: string): Promise<TopicStats[]> => {
      const target = `/stats?format=json&include_mem=false&${topicQuery(topic)}`
      const { status, body } = await this.#http({ ...httpStep('GET', target), via })
      if (status !== 200) throw new Error(`${target}: ${status} ${body}`)
      return (JSON.parse(body) as { topics: TopicStats[] | null }).topics ?? []
    }
    this.#topics = (await Promise.all(topics.map(read))).flat()
  }

  /** Whether the topics that were read last have nothing under way, as of the last `observe`. */
  get isAtRest(): boolean {
    const open = [...this.#connections].filter(([, { state }]) => state === 'open')
    const received = open.map(
      ([on, { localPort }]) => [localPort, this.#received.get(on) ?? 0] as const,
    )
    return isAtRest(this.#topics, new Map(received))
  }

  /** What the step has made visible so far. */
  observe(): Observation {
    const connections: Record<number, Seen> = {}
    for (const [on, connection] of this.#connections) {
      const { responses, messages } = this.#sort(on, connection)
      const { state } = connection
      if (responses.length === 0 && messages.length === 0 && state === this.#before.get(on))
        continue
      connections[on] = { responses, messages: messages.toSorted(), state }
    }
    return { connections, http: this.#httpSeen, queues: describeQueues(this.#topics) }
  }

  close(): void {
    for (const connection of this.#connections.values()) connection.close()
  }

  #sort(on: number, connection: Connection): Arrived {
    const arrived = this.#arrived.get(on) ?? { responses: [], messages: [], hasMarker: false }
    this.#arrived.set(on, arrived)
    const { responses, messages } = arrived
    for (const { type, data } of connection.takeFrames()) {
      if (type === MESSAGE) {
        const { id, attempts, body } = readDelivery(data)
        this.#ids.set(`${on} ${body}`, id)
        this.#bodies.set(id, body)
        messages.push(`${attempts} ${body}`)
        this.#received.set(on, (this.#received.get(on) ?? 0) + 1)
      } else {
        const text = data.toString('latin1')
        if (text.includes(MARKER)) arrived.hasMarker = true
        else if (type !== RESPONSE || text !== HEARTBEAT)
          responses.push(`${type} ${this.#mask(text)}`)
      }
    }
    return arrived
  }

  #mask(text: string): string {
    return text.replace(/[0-9a-f]{16}/g, (id) => {
      const body = this.#bodies.get(id)
      return body === undefined ? id : `<id of ${body}>`
    })
  }

  #bytesOf(on: number, parts: readonly Part[]): Buffer {
    return Buffer.concat(
      parts.map((part) =>
        Buffer.isBuffer(part)
          ? part
          : Buffer.from(this.#ids.get(`${on} ${part.idOf}`) ?? UNKNOWN_ID),
      ),
    )
  }

  /** Waits for a response, and after a fatal error also for the end of the connection. */
  #awaitResponse(on: number): Promise<void> {
    return this.#await(on, ({ responses }) => {
      const last = responses.at(-1)
      return last !== undefined && (last.startsWith('0 ') || SURVIVABLE.test(last))
    })
  }

  /** Waits until the condition holds or the connection has ended. */
  async #await(on: number, holds: (arrived: Arrived) => boolean): Promise<void> {
    const connection = this.#connections.get(on)
    const giveUpMs = performance.now() + GIVE_UP_MS
    if (connection === undefined) return
    while (connection.state === 'open' && !holds(this.#sort(on, connection))) {
      if (performance.now() > giveUpMs) throw new Error(`${this.#address} does not respond`)
      await sleep(POLL_MS)
    }
  }
}

/** Whether the step's command is followed by the marker. */
function isMarked(step: Step & { readonly kind: 'send' }): boolean {
  return step.isSubscribed === true && !step.hasResponse && step.isTruncated !== true
}
