import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

import type { Interval } from '../verdict/pauses.ts'
import { ROUTER } from './network.ts'
import { type Machine, PORTS, type Site } from './site.ts'

const PROBE_INTERVAL_MS = 2_000
const PROBE_TIMEOUT_MS = 2_000
/** A node counts as dead after this many probes in a row without any response. */
const MAX_UNANSWERED = 3

/** The address of one client. */
export interface Entrance {
  readonly address: string
  /** The times from the end of a connection to the client's next attempt. */
  readonly absences: readonly Interval[]
}

/**
 * A TCP load balancer that sends new connections to nodes whose probe passes. It ends existing ones
 * only if a node does not respond at all: a node that is running must close them itself.
 */
export class Balancer {
  /** The probe. */
  readonly route: string
  readonly #site: Site
  readonly #log: (text: string) => void
  readonly #machines = new Set<Machine>()
  readonly #passing = new Set<Machine>()
  readonly #sessions = new Map<Socket, Machine>()

  constructor(site: Site, route: string, log: (text: string) => void, machines = site.machines) {
    this.#site = site
    this.route = route
    this.#log = log
    for (const machine of machines) this.add(machine)
  }

  add(machine: Machine): void {
    this.#machines.add(machine)
    void this.#watch(machine)
  }

  get allPass(): boolean {
    return this.#passing.size === this.#machines.size
  }

  /** Opens an address that leads to `preferred` whenever its probe passes. */
  async entrance(client: string, preferred: Machine): Promise<Entrance> {
    const absences: { startMs: number; endMs: number }[] = []
    const server = createServer({ noDelay: true }, (near) => {
      const last = absences.at(-1)
      if (last?.endMs === Infinity) last.endMs = performance.now()
      near.on('error', () => {})
      near.on('close', () => {
        absences.push({ startMs: performance.now(), endMs: Infinity })
        if (this.#sessions.delete(near)) this.#log(`${client} is disconnected`)
      })
      const machine = this.#passing.has(preferred) ? preferred : [...this.#passing][0]
      if (machine === undefined) {
        near.destroy()
        return
      }
      this.#log(`${client} connects to ${machine.nsqd.name}`)
      this.#sessions.set(near, machine)
      const far = connect({ host: machine.address, port: PORTS.tcp, noDelay: true })
      far.on('error', () => {})
      far.on('close', () => near.destroySoon())
      near.on('close', () => far.destroy())
      near.pipe(far).pipe(near)
    })
    await once(server.listen(0, ROUTER), 'listening')
    return { address: `${ROUTER}:${(server.address() as AddressInfo).port}`, absences }
  }

  async #watch(machine: Machine): Promise<never> {
    let previous: number | undefined
    for (let unanswered = 0; ; await sleep(PROBE_INTERVAL_MS)) {
      const status = await this.#site.probe(machine, this.route, PROBE_TIMEOUT_MS)
      if (status !== previous) {
        this.#log(`${this.route} of ${machine.nsqd.name}: ${status ?? 'no response'}`)
      }
      previous = status
      if (status === 200) this.#passing.add(machine)
      else this.#passing.delete(machine)
      unanswered = status === undefined ? unanswered + 1 : 0
      if (unanswered < MAX_UNANSWERED) continue
      for (const [socket, target] of this.#sessions) if (target === machine) socket.destroy()
    }
  }
}
