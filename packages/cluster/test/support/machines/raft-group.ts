// Who leads a stream, by the rules of nats-server's raft.go. Votes and heartbeats take no time, and the records are kept elsewhere.
//
// - Heartbeats are not stored, so a leader with a hung disk stays until a write blocks it. It then still believes that it leads.
// - There is no pre-vote. A server that cannot hear the leader deposes it through the third, whose longer log then wins.

import type { Random } from '@tsq/testing'

import type { NatsServer } from './nats-server.ts'
import type { Paths } from './paths.ts'

export const RAFT_TICK_MS = 250
const ELECTION_MS = [4_000, 9_000] as const
const CAMPAIGN_MS = [100, 800] as const
/** It is checked at this interval too, so a leader notices after one or two. */
const LOST_QUORUM_MS = 10_000
const SLOW_DISK_MS = [200, 700] as const

export class Member {
  readonly server: NatsServer
  term = 1
  /** The length of its log. */
  index = 0
  isLeader = false
  /** It waits for its disk, and holds the group's lock. */
  isStuck = false
  /** As a follower: when it campaigns. As a leader: when it steps down without a quorum. */
  deadlineMs = 0

  constructor(server: NatsServer) {
    this.server = server
  }

  get isActive(): boolean {
    return this.server.runsJetStream && !this.isStuck
  }
}

export class RaftGroup {
  readonly members: readonly Member[]
  /** A member with a shorter log lacks acknowledged records. */
  committedIndex = 0
  readonly #paths: Paths
  readonly #random: Random

  constructor(servers: readonly NatsServer[], leader: NatsServer, paths: Paths, random: Random) {
    this.#paths = paths
    this.#random = random
    this.members = servers.map((server) => new Member(server))
    this.moveTo(leader)
  }

  /** The members that believe that they lead. */
  get leaders(): Member[] {
    return this.members.filter(({ isLeader, server }) => isLeader && server.runsJetStream)
  }

  /** Whether no later term has had a leader. */
  isCurrent(leader: Member): boolean {
    return this.members.every(({ index }) => index <= leader.index)
  }

  /** As an operator's `stream cluster step-down` does it. */
  moveTo(server: NatsServer): void {
    for (const member of this.members) {
      this.#follow(member)
      if (member.server === server) this.#lead(member)
    }
  }

  /**
   * The leader writes an entry that names a follower which it hears, and that one campaigns once it
   * has stored the entry. If it cannot, the usual election follows.
   */
  stepDown(leader: Member, preferred?: string): void {
    if (!leader.isActive) return
    const { server } = leader
    const heard = this.#othersOf(leader).filter((one) => one.isActive && one.server.reaches(server))
    if (heard.length > 0) {
      const successor =
        heard.find((one) => one.server.name === preferred) ?? this.#random.pick(heard)
      const ms = this.propose(leader, 0)
      if (!leader.isActive) return
      if (ms !== undefined && server.reaches(successor.server)) this.#follow(successor, [ms, ms])
    }
    this.#follow(leader)
  }

  /** Call every {@link RAFT_TICK_MS}. */
  tick(): void {
    const { now } = this.#paths.timeline
    for (const member of this.members) {
      if (member.server.disk !== 'hung') member.isStuck = false
      if (member.server.isKilled || member.server.isJetStreamOff) this.#follow(member)
      if (member.isActive && member.isLeader) this.#replicate(member, 0)
    }
    for (const member of this.members) {
      if (!member.isActive || now < member.deadlineMs) continue
      if (member.isLeader) this.#follow(member)
      else this.#campaign(member)
    }
  }

  /** Returns how long a quorum takes to store an entry; undefined if it never does. */
  propose(leader: Member, bytes: number): number | undefined {
    if (!leader.isActive || !this.#store(leader)) return undefined
    const isCurrent = this.isCurrent(leader)
    if (isCurrent) leader.index += 1
    const times = this.#replicate(leader, bytes).map(({ server }) => {
      const [from, to] = [leader.server.machine, server.machine]
      const roundTripMs =
        this.#paths.latencyMs(from, to, 'routes', bytes) + this.#paths.latencyMs(to, from, 'routes')
      return roundTripMs + this.#diskMs(server)
    })
    if (!isCurrent || times.length === 0) return undefined
    this.committedIndex = leader.index
    return this.#diskMs(leader.server) + Math.min(...times)
  }

  #diskMs({ disk }: NatsServer): number {
    return disk === 'slow' ? this.#random.between(...SLOW_DISK_MS) : 1
  }

  /** Sends a heartbeat, and what the followers lack. Returns those whose acknowledgement arrives. */
  #replicate(leader: Member, bytes: number): Member[] {
    const { server } = leader
    const acknowledged: Member[] = []
    for (const follower of this.#othersOf(leader)) {
      server.routeTo(follower.server, 'system').carry(bytes)
      if (!follower.isActive || !server.reaches(follower.server)) continue
      const answers = follower.server.reaches(server)
      if (follower.term > leader.term) {
        if (!answers) continue
        leader.term = follower.term
        this.#follow(leader)
        return []
      }
      const isBehind = follower.term < leader.term || follower.index < leader.index
      if (isBehind && !this.#store(follower)) continue
      follower.term = leader.term
      follower.index = leader.index
      this.#follow(follower)
      if (answers) acknowledged.push(follower)
    }
    if (acknowledged.length > 0) this.#lead(leader)
    return acknowledged
  }

  #campaign(candidate: Member): void {
    this.#follow(candidate)
    if (!this.#store(candidate)) return
    candidate.term += 1
    let hasWon = false
    for (const voter of this.#othersOf(candidate)) {
      if (!voter.isActive || !candidate.server.reaches(voter.server)) continue
      if (voter.term >= candidate.term || !this.#store(voter)) continue
      voter.term = candidate.term
      this.#follow(voter, voter.index > candidate.index ? CAMPAIGN_MS : ELECTION_MS)
      hasWon ||= voter.index <= candidate.index && voter.server.reaches(candidate.server)
    }
    if (!hasWon) return
    // Its first entry makes its log newer than that of every former leader.
    candidate.index = Math.max(...this.members.map(({ index }) => index)) + 1
    this.#lead(candidate)
    this.#replicate(candidate, 0)
  }

  #store(member: Member): boolean {
    const { server } = member
    if (server.disk === 'failing') server.isJetStreamOff = true
    if (server.disk === 'hung') member.isStuck = true
    // The nodes' polls ask it about every stream that it leads.
    if (member.isStuck && member.isLeader) server.isApiBlocked = true
    return member.isActive
  }

  #othersOf(member: Member): Member[] {
    return this.members.filter((one) => one !== member)
  }

  #follow(member: Member, [minMs, maxMs]: readonly [number, number] = ELECTION_MS): void {
    member.isLeader = false
    member.deadlineMs = this.#paths.timeline.now + this.#random.between(minMs, maxMs)
  }

  #lead(member: Member): void {
    member.isLeader = true
    member.deadlineMs = this.#paths.timeline.now + LOST_QUORUM_MS * (1 + this.#random.next())
  }
}
