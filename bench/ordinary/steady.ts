// Messages that are published and consumed at a steady, moderate rate.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

import {
  cpuMicrosBetween,
  type NsqdProcess,
  readCpu,
  sized,
  TEST_CERT,
  TEST_KEY,
  until,
} from '@tsq/testing'

import { startNsqd } from '../nsqd.ts'
import { startable } from '../targets.ts'
import { Connection, type Layer } from './connection.ts'

const PRODUCERS = 8
const MIN_CONSUMERS = 8
const DRAIN_LIMIT_MS = 60_000

export interface Load {
  /** Per second. */
  readonly rate: number
  readonly bodyBytes: number
  readonly topics: number
  readonly ready: number
  readonly layer?: Layer
  /** Whether each message has an ephemeral topic and a consumer of its own, like a reply. */
  readonly isEphemeral?: boolean
}

const PLAIN: Load = { rate: 2_000, bodyBytes: 1_000, topics: 1, ready: 1 }

export const LOADS = {
  'steady-rdy-1': PLAIN,
  'steady-rdy-200': { ...PLAIN, ready: 200 },
  'steady-tls': { ...PLAIN, layer: 'tls_v1' },
  'steady-deflate': { ...PLAIN, layer: 'deflate' },
  'steady-1000-topics': { ...PLAIN, topics: 1_000 },
  'steady-10000-topics': { ...PLAIN, topics: 10_000 },
  'steady-1-mb': { ...PLAIN, rate: 50, bodyBytes: 1_000_000 },
  'steady-ephemeral': { ...PLAIN, rate: 200, topics: 0, isEphemeral: true },
} satisfies Record<string, Load>

/** An nsqd with its clients. */
export class SteadyRun implements AsyncDisposable {
  readonly nsqd: NsqdProcess
  readonly #load: Load
  readonly #body: Buffer
  readonly #producers: Connection[] = []
  readonly #connections = new Set<Connection>()
  #sent = 0
  #received = 0

  static async start(program: string, load: Load, folder: string): Promise<SteadyRun> {
    const flags = load.layer === 'tls_v1' ? tlsFlags(folder) : []
    const isPeer = !program.endsWith('.js')
    // NSQ does not sync before it acknowledges, so this is the level to compare with.
    if (!isPeer) flags.push('--ack-after=write')
    const target = { name: program, isPeer, ...startable(program, flags) }
    const run = new SteadyRun(await startNsqd(target, folder), load)
    try {
      for (let i = 0; i < PRODUCERS; i++) run.#producers.push(await run.#connect())
      const consumers = load.topics === 0 ? 0 : Math.max(load.topics, MIN_CONSUMERS)
      for (let i = 0; i < consumers; i++) await run.#subscribe(`t${i % load.topics} c`)
      return run
    } catch (error) {
      await run[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(nsqd: NsqdProcess, load: Load) {
    this.nsqd = nsqd
    this.#load = load
    let text = ''
    for (let i = 0; text.length < load.bodyBytes; i++) text += `{"item":${(i * 7_919) % 100_003}},`
    this.#body = sized(text.slice(0, load.bodyBytes))
  }

  /** Returns nsqd's CPU time per message, in microseconds. */
  async turn(seconds: number): Promise<number> {
    const { rate } = this.#load
    const count = rate * seconds
    const before = readCpu(this.nsqd.pid)
    const startMs = performance.now()
    for (let i = 0; i < count; await sleep(1)) {
      const due = Math.min(count, ((performance.now() - startMs) * rate) / 1_000)
      for (; i < due; i++) await this.#publish()
    }
    await until('every message', () => this.#isDrained(), { timeoutMs: DRAIN_LIMIT_MS })
    const micros = cpuMicrosBetween(before, readCpu(this.nsqd.pid))
    if (micros === undefined) throw new Error('cannot read CPU time from /proc')
    return micros / count
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const connection of this.#connections) connection[Symbol.dispose]()
    await this.nsqd[Symbol.asyncDispose]()
  }

  #isDrained(): boolean {
    for (const { failure } of this.#connections) if (failure !== undefined) throw new Error(failure)
    if (this.#received > this.#sent) throw new Error('a message was delivered twice')
    return this.#received === this.#sent
  }

  async #publish(): Promise<void> {
    const { topics, isEphemeral } = this.#load
    const n = this.#sent++
    const topic = isEphemeral ? `t${n}#ephemeral` : `t${n % topics}`
    if (isEphemeral) await this.#subscribe(`${topic} c#ephemeral`)
    const producer = this.#producers[n % PRODUCERS]!
    producer.send(`PUB ${topic}\n`)
    producer.send(this.#body)
  }

  async #connect(): Promise<Connection> {
    const connection = await Connection.open(this.nsqd.tcpPort, this.#load.layer)
    this.#connections.add(connection)
    return connection
  }

  async #subscribe(names: string): Promise<void> {
    const consumer = await this.#connect()
    consumer.onMessage = ({ id }): void => {
      this.#received += 1
      consumer.send(`FIN ${id}\n`)
      if (!this.#load.isEphemeral) return
      this.#connections.delete(consumer)
      setImmediate(() => consumer[Symbol.dispose]())
    }
    consumer.send(`SUB ${names}\nRDY ${this.#load.ready}\n`)
    await consumer.response()
  }
}

function tlsFlags(folder: string): string[] {
  const [cert, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
  writeFileSync(cert, TEST_CERT)
  writeFileSync(key, TEST_KEY)
  return [`--tls-cert=${cert}`, `--tls-key=${key}`, '--https-address=127.0.0.1:0']
}
