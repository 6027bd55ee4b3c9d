import { formatToken, RESPONSE_LEASE, RESPONSE_RENEWED, RESPONSE_SUSPECT } from '@tsq/protocol'
import type { Timeline } from '@tsq/testing/simulation'

import { TOPIC } from '../clients.ts'
import type { Connection } from '../connection.ts'
import type { SimulatedNode } from '../node.ts'

export const GRACE_MS = 3_000
const RENEW_MS = 500
const REFUSAL = /^E_LEASE_(LOST|ELSEWHERE) (\w+)$/

/** One call of the handler. */
export interface Run {
  readonly lease: string
  readonly id: string
  readonly body: string
  readonly attempts: number
  /** Whether nsqd has refused its lease before it responded. */
  isLost: boolean
  /** Does nothing once it is lost. */
  respond(command: 'FIN' | 'REQ'): void
}

export interface WorkerOptions {
  readonly holder: number
  readonly channel: string
  readonly ready: number
  readonly identity?: object
  /** The node for the next connection; undefined to wait. */
  readonly choose: () => SimulatedNode | undefined
  readonly onRun: (run: Run) => void
}

/** A holder with one connection, as through a load balancer. It follows the protocol reference. */
export class Worker {
  /** By lease. */
  readonly running = new Map<string, Run>()
  /** The unconfirmed responses, by lease. */
  readonly responses = new Map<string, string>()
  readonly errors: string[] = []
  /** Whether the network drops all that is sent either way. */
  isDeaf = false
  /** How many suspects nsqd has announced. */
  suspectCount = 0
  readonly #timeline: Timeline
  readonly #options: WorkerOptions
  #connection: Connection | undefined
  #connections = 0
  #token = formatToken(0)
  /** The responses that the open renewal confirms; undefined if there is none. */
  #confirming: Set<string> | undefined
  #isDead = false

  constructor(timeline: Timeline, options: WorkerOptions) {
    this.#timeline = timeline
    this.#options = options
    this.#tick()
  }

  /** Closes the connection. The worker opens another one. */
  disconnect(): void {
    this.#connection?.destroy()
  }

  /** The same without waiting for the next renewal. */
  reconnect(): void {
    this.disconnect()
    this.#connect()
  }

  kill(): void {
    this.#isDead = true
    this.disconnect()
  }

  #tick(): void {
    if (this.#isDead) return
    this.#timeline.after(RENEW_MS, () => this.#tick())
    if (this.#connection?.isClosed !== false) this.#connect()
    else if (this.#confirming === undefined) this.#renew()
  }

  #connect(): void {
    const { choose, holder, channel, ready, identity } = this.#options
    const node = choose()
    if (node === undefined) return
    this.isDeaf = false
    this.#connection = node.connect({
      onResponse: (data) => this.isDeaf || this.#onResponse(data.toString()),
      onMessage: (id, body, attempts) => this.isDeaf || this.#start(id, body, attempts),
      onError: (text) => this.isDeaf || this.#onError(text),
      onClosed: () => undefined,
    })
    const fields = {
      feature_negotiation: true,
      lease_holder: holder.toString(16).padStart(16, '0'),
      lease_connection: ++this.#connections,
      lease_grace: GRACE_MS,
    }
    this.send('IDENTIFY\n', JSON.stringify({ ...fields, ...identity }))
    this.send(`SUB ${TOPIC} ${channel}\n`)
    this.#renew()
    this.send(`RDY ${ready}\n`)
  }

  send(line: string, body?: string): void {
    if (!this.isDeaf) this.#connection?.send(line, body)
  }

  #renew(): void {
    for (const line of this.responses.values()) this.send(line)
    this.send('RENEW\n', [...this.running.keys(), ...this.responses.keys()].join(''))
    this.#confirming = new Set(this.responses.keys())
  }

  #onResponse(text: string): void {
    if (text === '_heartbeat_') this.send('NOP\n')
    if (text === RESPONSE_SUSPECT) this.suspectCount += 1
    if (text.startsWith(RESPONSE_LEASE)) this.#token = text.slice(RESPONSE_LEASE.length)
    if (!text.startsWith(RESPONSE_RENEWED)) return
    for (const lease of this.#confirming!) this.responses.delete(lease)
    this.#confirming = undefined
  }

  #onError(text: string): void {
    const [, why, lease = ''] = REFUSAL.exec(text) ?? []
    const run = this.running.get(lease)
    if (why === undefined) this.errors.push(text)
    if (why === 'ELSEWHERE') this.#confirming?.delete(lease)
    if (why !== 'LOST' || run === undefined) return
    run.isLost = true
    this.running.delete(lease)
  }

  #start(id: string, body: string, attempts: number): void {
    const lease = id + this.#token
    const respond = (command: 'FIN' | 'REQ'): void => {
      if (this.#isDead || !this.running.delete(lease)) return
      const line = `${command} ${lease}${command === 'REQ' ? ' 0' : ''}\n`
      this.responses.set(lease, line)
      this.send(line)
    }
    const run = { lease, id, body, attempts, isLost: false, respond }
    this.running.set(lease, run)
    this.#options.onRun(run)
  }
}
