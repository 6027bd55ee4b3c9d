import { Keyring } from '../../src/wire/layers/keyring.ts'
import type { Envelope } from '../../src/wire/envelope.ts'
import { formatEndpoint, parseAddress } from '../../src/core/address.ts'
import type { Settings, Timing } from '../../src/core/settings.ts'
import { lan } from '../../src/presets.ts'
import { envelopeWith } from '../support/envelopes.ts'
import { SimulatedMember } from './simulated-member.ts'
import { SimulatedNetwork } from './simulated-network.ts'

export interface ClusterOptions {
  readonly seed: number
  readonly size: number
  readonly timing?: Partial<Timing>
  readonly settings?: Partial<Settings>
  readonly envelope?: Partial<Envelope>
}

export const PORT = 7_946

/** Members in one process, on a simulated network and clock. */
export class Cluster {
  readonly network: SimulatedNetwork
  readonly members: SimulatedMember[] = []
  readonly #options: ClusterOptions
  #started = 0

  constructor(options: ClusterOptions) {
    this.#options = options
    this.network = new SimulatedNetwork(options.seed)
    for (let i = 0; i < options.size; i++) this.start()
  }

  get time(): SimulatedNetwork['time'] {
    return this.network.time
  }

  /** Starts another member, without joining it. */
  start(changes: Partial<Settings> & { readonly meta?: string } = {}): SimulatedMember {
    const number = ++this.#started
    const addr = Buffer.of(10, 0, number >> 8, number & 0xff)
    const { meta, ...others } = changes
    const settings: Settings = {
      ...lan(),
      name: `node-${number}`,
      addr,
      port: PORT,
      firstIncarnation: 1,
      applicationVersion: [0, 0, 0],
      allowed: [],
      maxMembers: 16_384,
      rejoinIntervalMs: 0,
      seeds: [],
      ...this.#options.timing,
      ...this.#options.settings,
      ...others,
    }
    const address = [...settings.addr].join('.')
    const envelope = { ...envelopeWith(), keyring: new Keyring(), ...this.#options.envelope }
    const endpoint = { address, port: settings.port }
    const member = new SimulatedMember(this.network, endpoint, settings, envelope, meta)
    this.network.add(member)
    this.members.push(member)
    return member
  }

  /** Joins a member to another one, or to the first. */
  join(member: SimulatedMember, to = this.members[0]!): void {
    const { address, port } = to.endpoint
    if (parseAddress(address) === undefined) throw new Error(`no address: ${address}`)
    member.core.join([formatEndpoint(address, port)], () => {})
  }

  /** Joins all members to the first, and waits for convergence. */
  joinAll(withinMs = 30_000): void {
    for (const member of this.members.slice(1)) this.join(member)
    this.waitForAll(withinMs)
  }

  get running(): SimulatedMember[] {
    return this.members.filter(({ isDead }) => !isDead)
  }

  /** Waits until every running member sees exactly the running members. */
  waitForAll(withinMs: number): void {
    const stepMs = Math.max(10, this.members.length)
    if (this.time.advanceUntil(() => this.isConverged(), withinMs, stepMs)) return
    const seen = this.running.map((member) => `${member.name}: ${member.sees().join(' ')}`)
    throw new Error(`not converged after ${withinMs} ms:\n${seen.join('\n')}`)
  }

  isConverged(): boolean {
    const { running } = this
    const names = new Set(running.map(({ name }) => name))
    return running.every(({ core }) => {
      let there = 0
      for (const { name, state } of core.members.all()) {
        if (state === 'suspect') return false
        if (state !== 'alive') continue
        if (!names.has(name)) return false
        there++
      }
      return there === names.size
    })
  }

  close(): void {
    for (const { core } of this.running) core.close()
  }
}
