// JetStream on three servers: which of them answers a request, and when.

import type { Random } from '@tsq/testing'

import type { StreamView } from '../../../src/replication/stream/replica-streams.ts'
import type { MemoryStreams } from '../../replication/stream/memory-streams.ts'
import type { NatsServer } from './nats-server.ts'
import type { Paths } from './paths.ts'
import { type Member, RAFT_TICK_MS, RaftGroup } from './raft-group.ts'

/** The group that creates, deletes and lists streams. */
export const META = 'meta'
/** How long a listing waits for the leader of a stream. */
const LIST_MS = 4_000
/** A client repeats a direct read after this long, and then probably reaches another replica. */
const DIRECT_RETRY_MS = 200

/** Takes a response, from the server that sends it. */
export type Respond<T> = (from: NatsServer, result: Promise<T>, bytes?: number) => void

/** A conditional append. */
export interface Condition<T> {
  readonly expected: number
  last(): number
  readonly conflict: T
}

export class JetStream {
  readonly groups = new Map<string, RaftGroup>()
  readonly #servers: readonly NatsServer[]
  readonly #paths: Paths
  readonly #random: Random
  /** The sequence that a leader with a hung disk expects next. It counts the proposals that it will never store. */
  readonly #stuckSequences = new Map<Member, number>()

  constructor(servers: readonly NatsServer[], paths: Paths, random: Random) {
    this.#servers = servers
    this.#paths = paths
    this.#random = random
    this.#tick()
  }

  #tick(): void {
    this.#paths.timeline.after(RAFT_TICK_MS, () => this.#tick())
    for (const group of this.groups.values()) group.tick()
    for (const member of this.#stuckSequences.keys()) {
      if (!member.isStuck) this.#stuckSequences.delete(member)
    }
  }

  group(name: string): RaftGroup {
    let group = this.groups.get(name)
    if (group === undefined) {
      const leader = this.#random.pick(this.#servers)
      group = new RaftGroup(this.#servers, leader, this.#paths, this.#random)
      this.groups.set(name, group)
    }
    return group
  }

  #toLeaders(
    entry: NatsServer,
    name: string,
    bytes: number,
    serve: (leader: Member) => void,
  ): void {
    for (const member of this.group(name).leaders) {
      entry.send(member.server, bytes, () => member.isLeader && serve(member))
    }
  }

  /** A request to the API, which the group's leader answers from memory. */
  read<T>(entry: NatsServer, name: string, run: () => Promise<T>, respond: Respond<T>): void {
    this.#toLeaders(entry, name, 0, (leader) => {
      if (this.#answers(name, leader)) respond(leader.server, run())
    })
  }

  /** All servers share one copy of the records, so a deposed leader cannot give its outdated answer, and gives none. */
  #answers(name: string, leader: Member): boolean {
    return !leader.server.isApiBlocked && this.group(name).isCurrent(leader)
  }

  /** A request to the API that changes something. */
  change<T>(entry: NatsServer, name: string, run: () => Promise<T>, respond: Respond<T>): void {
    this.#toLeaders(entry, name, 0, (leader) => {
      if (!leader.server.isApiBlocked) this.#commit(name, leader, 0, run, respond)
    })
  }

  /** `STREAM.LEADER.STEPDOWN`, which reaches whoever leads by then. A leader that is the preferred server stays. */
  stepDown(entry: NatsServer, name: string, respond: Respond<boolean>, preferred?: string): void {
    this.#toLeaders(entry, name, 0, (leader) => {
      if (leader.server.isApiBlocked) return
      const stepsDown = leader.server.name !== preferred
      if (stepsDown) this.group(name).stepDown(leader, preferred)
      if (leader.isActive) respond(leader.server, Promise.resolve(stepsDown))
    })
  }

  /** A message to a stream's subject, which needs no API worker. Its condition is checked before anything is written. */
  publish<T>(
    entry: NatsServer,
    name: string,
    bytes: number,
    run: () => Promise<T>,
    respond: Respond<T>,
    condition?: Condition<T>,
  ): void {
    this.#toLeaders(entry, name, bytes, (leader) => {
      const last = this.#stuckSequences.get(leader) ?? condition?.last()
      if (condition !== undefined && last !== condition.expected) {
        respond(leader.server, Promise.resolve(condition.conflict))
        return
      }
      this.#commit(name, leader, bytes, run, respond)
      if (leader.isStuck && last !== undefined) this.#stuckSequences.set(leader, last + 1)
    })
  }

  #commit<T>(
    name: string,
    leader: Member,
    bytes: number,
    run: () => Promise<T>,
    respond: Respond<T>,
  ): void {
    const ms = this.group(name).propose(leader, bytes)
    if (ms !== undefined) this.#paths.timeline.after(ms, () => respond(leader.server, run()))
  }

  /** A direct read, which any replica may answer. */
  readDirect<T>(
    entry: NatsServer,
    name: string,
    run: () => Promise<[result: T, bytes: number]>,
    respond: Respond<T>,
    attempts = 8,
  ): void {
    const group = this.group(name)
    const replica = this.#random.pick(group.members)
    const { server } = replica
    const isReachable =
      server === entry ||
      !(entry.routeTo(server, 'user').isBlocked || server.routeTo(entry, 'user').isBlocked)
    if (
      isReachable &&
      replica.isActive &&
      server.disk !== 'hung' &&
      replica.index >= group.committedIndex
    ) {
      entry.send(server, 0, () => {
        const read = run()
        const result = read.then(([value]) => value)
        result.catch(() => undefined)
        read.then(
          ([, bytes]) => respond(server, result, bytes),
          () => respond(server, result),
        )
      })
    } else if (attempts > 1) {
      const again = () => this.readDirect(entry, name, run, respond, attempts - 1)
      entry.clock.after(DIRECT_RETRY_MS, again)
    }
  }

  /** The meta leader asks the leader of each stream. */
  list(
    entry: NatsServer,
    streams: MemoryStreams,
    groupOf: (streamName: string) => string,
    respond: Respond<StreamView[]>,
  ): void {
    this.#toLeaders(entry, META, 0, (meta) => {
      const { server } = meta
      if (!this.#answers(META, meta)) return
      const isHeard = (streamName: string): boolean =>
        this.group(groupOf(streamName)).leaders.some(
          (leader) =>
            leader.isActive &&
            this.group(groupOf(streamName)).isCurrent(leader) &&
            server.reaches(leader.server) &&
            leader.server.reaches(server),
        )
      const missing = [...streams.byName.keys()].filter((streamName) => !isHeard(streamName))
      const views = streams
        .list()
        .then((all) =>
          all.map((view) => (missing.includes(view.streamName) ? leaderless(view) : view)),
        )
      const send = () => respond(server, views, 1_000 * streams.byName.size)
      if (missing.length === 0) send()
      else server.clock.after(LIST_MS, send)
    })
  }
}

function leaderless({ streamName, nodeId }: StreamView): StreamView {
  const unknown = { key: '', first: 1, last: 0, bytes: 0, isContiguous: true }
  return { streamName, nodeId, ...unknown, hasLeader: false }
}
