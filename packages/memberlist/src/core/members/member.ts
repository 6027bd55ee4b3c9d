import type { Endpoint } from '../environment.ts'
import { formatAddress } from '../address.ts'
import type { Alive, PushPullRecord } from '../../wire/messages/bodies.ts'
import type { Suspicion } from './suspicion.ts'

/** The index is the state's number on the wire. */
export const STATES = ['alive', 'suspect', 'dead', 'left'] as const
export type MemberState = (typeof STATES)[number]

/** A snapshot of a member. */
export interface Member {
  readonly name: string
  readonly address: string
  readonly port: number
  /** The member's metadata, up to 512 bytes. */
  readonly meta: Uint8Array
  readonly state: MemberState
  /** Increases when the member updates its metadata or refutes a suspicion. */
  readonly incarnation: number
}

/** The mutable state of one member, which may be this node. */
export class MemberRecord implements Endpoint {
  readonly name: string
  /** As the member sent it. Go compares these bytes, so they are passed on unchanged. */
  addr: Buffer
  address: string
  port: number
  meta: Buffer
  versions: Buffer
  incarnation = 0
  state: MemberState = 'dead'
  changedAtMs: number
  /** Set while suspected. */
  suspicion: Suspicion | undefined = undefined
  /** The last `Gossip` round in which it was a target. */
  gossipRound = 0

  constructor(alive: Alive, address: string, nowMs: number) {
    this.name = alive.node
    this.addr = Buffer.from(alive.addr)
    this.address = address
    this.port = alive.port
    this.meta = Buffer.from(alive.meta)
    this.versions = Buffer.from(alive.vsn)
    this.changedAtMs = nowMs
  }

  get isGone(): boolean {
    return this.state === 'dead' || this.state === 'left'
  }

  get maxProtocol(): number {
    return this.versions[1] ?? 0
  }

  enter(state: MemberState, nowMs: number): void {
    this.state = state
    this.changedAtMs = nowMs
  }

  toAlive(): Alive {
    const { addr, incarnation, meta, name, port, versions } = this
    return { addr, incarnation, meta, node: name, port, vsn: versions }
  }

  toPushPull(): PushPullRecord {
    const { addr, incarnation, meta, name, port, versions } = this
    return { addr, incarnation, meta, name, port, state: STATES.indexOf(this.state), vsn: versions }
  }

  toMember(): Member {
    const { name, address, port, meta, state, incarnation } = this
    return { name, address, port, meta: Buffer.from(meta), state, incarnation }
  }
}

/** The members in another node's table. */
export function membersIn(records: readonly PushPullRecord[]): Member[] {
  return records.map(({ name, state, ...record }) =>
    asMember({ node: name, ...record }, STATES[state] ?? 'dead'),
  )
}

/** Builds a `Member` from an `alive` message or a push/pull record. */
export function asMember(alive: Alive, state: MemberState): Member {
  const { node, port, meta, incarnation } = alive
  const address = formatAddress(alive.addr) ?? ''
  return { name: node, address, port, meta: Buffer.from(meta), state, incarnation }
}
