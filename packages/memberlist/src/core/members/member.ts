import type { Endpoint } from '../environment.ts'
import { formatAddress } from '../address.ts'
import type { Alive, PushPullRecord } from '../../wire/messages/bodies.ts'
import type { Suspicion } from './suspicion.ts'

/** In the order of their numbers on the wire. */
export const STATES = ['alive', 'suspect', 'dead', 'left'] as const
export type MemberState = (typeof STATES)[number]

/** What a program sees of a member: how it was when it was asked for. */
export interface Member {
  readonly name: string
  readonly address: string
  readonly port: number
  /** What the member says about itself, up to 512 bytes. */
  readonly meta: Uint8Array
  readonly state: MemberState
  /** Grows whenever the member says something new about itself. */
  readonly incarnation: number
}

/** What this node knows of one member, itself included. */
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
  /** Of gossip; see `Gossip`. */
  toldInRound = 0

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

/** What a record of a table or an `alive` says of a member we may not know. */
export function asMember(alive: Alive, state: MemberState): Member {
  const { node, port, meta, incarnation } = alive
  const address = formatAddress(alive.addr) ?? ''
  return { name: node, address, port, meta: Buffer.from(meta), state, incarnation }
}
