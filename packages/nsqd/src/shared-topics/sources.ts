// The two ways in which a starting node reaches the others.

import type { Clock } from '@tsq/broker'
import type { Coordinator, Replication } from '@tsq/cluster'
import type { HttpClient } from '@tsq/daemon'

import type { Lookupds } from '../lookup/lookupds.ts'
import { sleep } from '../lookup/waiting.ts'
import { type Offer, OFFERS_PATH, offersIn } from './offers.ts'

export interface OtherNode {
  /** `host:port` of its HTTP API. */
  readonly address: string
  /** @throws {Error} */
  ask(signal: AbortSignal): Promise<Offer[]>
}

/** Lists the other running nodes. `isComplete` is false while some may be unknown. */
export type Source = (
  signal: AbortSignal,
  isRepeated: boolean,
) => Promise<{ nodes: readonly OtherNode[]; isComplete: boolean }>

export function overHttp(lookupds: Pick<Lookupds, 'peersOf'>, client: HttpClient): Source {
  return async (listing, isRepeated) => {
    const { peers, isComplete } = await lookupds.peersOf('', listing, isRepeated)
    const nodes = peers.map(({ address }): OtherNode => ({
      address,
      ask: async (signal) => {
        const url = new URL(`http://${address}${OFFERS_PATH}`)
        return offersIn(await client.request(url, { method: 'GET', signal }))
      },
    }))
    return { nodes, isComplete }
  }
}

/** For nodes that require credentials. Anyone can register with discovery, but only nodes can log in to NATS. */
export function overNats(replication: Replication, clock: Clock, timeoutMs: number): Source {
  const nodesOf = ({ peers, routes }: Coordinator): OtherNode[] =>
    peers.others.map(({ id, address }) => ({
      address,
      ask: async () => {
        const answer = await routes.send(
          id,
          { method: 'GET', url: OFFERS_PATH, body: '' },
          timeoutMs,
        )
        if ('reason' in answer) throw new Error(answer.reason)
        return offersIn(answer)
      },
    }))
  return async (signal) => {
    const { coordinator } = replication
    if (coordinator === undefined) return { nodes: [], isComplete: false }
    // Every running node announces itself within this time.
    await sleep(clock, coordinator.peers.self.intervalMs, signal)
    return { nodes: nodesOf(coordinator), isComplete: coordinator.peers.hearsItself }
  }
}
