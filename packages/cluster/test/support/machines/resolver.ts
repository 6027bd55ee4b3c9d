import type { LookupAddress } from 'node:dns'

import type { ProcessClock } from '@tsq/testing/simulation'

import type { Machines } from './machines.ts'

/** Half of libuv's four threads may run lookups. */
const THREADS = 2
/** Docker's name server gives up after this long. */
const SLOW_MS = 4_000

type Done = (error: Error | null, addresses: LookupAddress[]) => void

/** `dns.lookup` of one process. A lookup cannot be cancelled, and waits for a free thread. */
export class Resolver {
  readonly #machines: Pick<Machines, 'names'>
  readonly #clock: ProcessClock
  readonly #freeAtMs: number[] = Array.from({ length: THREADS }, () => 0)

  constructor(machines: Pick<Machines, 'names'>, clock: ProcessClock) {
    this.#machines = machines
    this.#clock = clock
  }

  readonly lookup = (host: string, _: unknown, done: Done): void => {
    const state = this.#machines.names.get(host)
    const now = this.#clock.now()
    const thread = this.#freeAtMs.indexOf(Math.min(...this.#freeAtMs))
    const endMs = Math.max(now, this.#freeAtMs[thread]!) + (state === undefined ? 1 : SLOW_MS)
    this.#freeAtMs[thread] = endMs
    this.#clock.after(endMs - now, () => {
      if (state === 'failing') done(new Error(`getaddrinfo EAI_AGAIN ${host}`), [])
      else done(null, [{ address: host, family: 4 }])
    })
  }
}
