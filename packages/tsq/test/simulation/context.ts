import type { EventEmitter } from 'node:events'

import type { Logger } from '@tsq/client'
import type { Random } from '@tsq/testing'

import type { Cluster } from './cluster.ts'
import type { EventLoop } from './event-loop.ts'
import type { History } from './history.ts'

export type Fault = 'cut' | 'restart' | 'lookupd' | 'pause'

/** What the simulated applications share. */
export interface Context {
  readonly loop: EventLoop
  readonly cluster: Cluster
  readonly history: History
  readonly random: Random
  /** The faults that can occur in this scenario. */
  readonly faults: ReadonlySet<Fault>
  readonly leases: boolean
  /** `busy` has faults and failing handlers; `draining` has neither; `closing` ends the applications. */
  phase: 'busy' | 'draining' | 'closing'
  /** nsqlookupd does not restart before this running time, so that a new pool sees all nodes once. */
  discoversUntilMs: number
}

export function fail(): never {
  throw new Error('user code failed')
}

const TRACE = process.env['TSQ_TRACE'] === '1'

/** Options for every client: short intervals, and sometimes a logger that throws. */
export function connectionOptions({ random, loop }: Context) {
  const throws = random.chance(0.2)
  const log = (text: string): void => {
    if (TRACE) console.log(loop.now(), text)
    if (throws) fail()
  }
  const logger: Logger = { debug: log, info: log, warn: log, error: log }
  return { logger, heartbeatIntervalMs: random.pick([1_000, 30_000]), reconnectMaxMs: 1_000 }
}

export function addThrowingListeners(random: Random, client: EventEmitter, events: string[]): void {
  for (const event of events) if (random.chance(0.2)) client.on(event, fail)
}
