import type { AddressRange } from './address.ts'

/** The protocol's timing and limits, named as in Go's memberlist. */
export interface Timing {
  /** How often one other member is probed. */
  readonly probeIntervalMs: number
  /** How long to wait for the ack of a direct ping before trying indirect pings. */
  readonly probeTimeoutMs: number
  /** How many members are asked for an indirect ping. */
  readonly indirectChecks: number
  /** Whether a member that does not respond over UDP is also pinged over TCP. */
  readonly tcpPings: boolean
  /**
   * The maximum factor by which poor local health lengthens the probe interval. 1 disables that.
   */
  readonly awarenessMaxMultiplier: number
  /**
   * The minimum suspicion timeout, in probe intervals. Above 10 members it is multiplied by log10
   * of their number.
   */
  readonly suspicionMult: number
  /**
   * The suspicion timeout without confirmations from other members, as a multiple of the minimum.
   */
  readonly suspicionMaxTimeoutMult: number
  /** Each update is sent this many times, multiplied by `ceil(log10(members + 1))`. */
  readonly retransmitMult: number
  readonly gossipIntervalMs: number
  /** How many members receive gossip in each interval. */
  readonly gossipNodes: number
  /** How long dead members stay in the list and receive gossip. */
  readonly gossipToTheDeadMs: number
  /** How often the full state is synced with a random member. 0 disables that. */
  readonly pushPullIntervalMs: number
  /** How long an exchange over TCP may take. */
  readonly tcpTimeoutMs: number
  /**
   * How long after a member's death its name may be used at another address. With 0, only after it
   * leaves the list.
   */
  readonly deadNodeReclaimMs: number
}

export interface Settings extends Timing {
  readonly name: string
  /** The advertised address: 4 bytes for IPv4. */
  readonly addr: Buffer
  readonly port: number
  /** Must be higher after each restart, as seconds since 1970 are. */
  readonly firstIncarnation: number
  /** The minimum, maximum and current version of the application's metadata, messages and state. */
  readonly applicationVersion: readonly [min: number, max: number, current: number]
  /** Members must have an address in one of these ranges. If empty, all may join. */
  readonly allowed: readonly AddressRange[]
  /** Additional members are ignored. */
  readonly maxMembers: number
  /** How often dead members and seeds are retried, so that a partition heals. 0 disables that. */
  readonly rejoinIntervalMs: number
  readonly seeds: readonly string[]
}
