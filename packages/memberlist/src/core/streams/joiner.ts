// Starts push/pull state syncs: to join, periodically to repair what gossip missed, and to rejoin
// after a partition.

import { MemberlistError } from '../../errors.ts'
import type { PushPullRecord } from '../../wire/messages/bodies.ts'
import { encodePushPull, type PushPull } from '../../wire/messages/stream-messages.ts'
import { formatAddress, formatEndpoint, parseAddress } from '../address.ts'
import type { Application } from '../application.ts'
import type { Counters } from '../counters.ts'
import type { Clock, Endpoint, Network, Random } from '../environment.ts'
import { type Member, membersIn } from '../members/member.ts'
import type { Members } from '../members/members.ts'
import type { Settings } from '../settings.ts'
import type { Dialer, StreamResult } from './dialer.ts'
import { isOwnCluster, overlaps } from './recognition.ts'
import type { Tables } from './tables.ts'
import { parseTarget } from './target.ts'

const MAX_CONCURRENT_JOINS = 8
const MAX_SEEDS = 64
/** The sample size of a rejoin: for dead members, for seeds, and for the addresses of each seed. */
const REJOIN_SAMPLE_SIZE = 4

export interface JoinResult {
  /** How many addresses were joined. */
  readonly contacted: number
  readonly failed: readonly { readonly target: string; readonly error: MemberlistError }[]
}

export interface JoinerContext {
  readonly settings: Settings
  readonly clock: Clock
  readonly random: Random
  readonly network: Network
  readonly members: Members
  readonly tables: Tables
  readonly dialer: Dialer
  readonly application: Application
  readonly counters: Counters
}

interface Failure {
  readonly target: string
  readonly error: MemberlistError
}

/** The members that another node knows. */
type Found = readonly Member[] | MemberlistError

type Expected = readonly PushPullRecord[] | undefined

export class Joiner {
  readonly #context: JoinerContext
  /** The targets that the application gave. They are retried whenever they are not members. */
  readonly #seeds: Set<string>

  constructor(context: JoinerContext) {
    this.#context = context
    this.#seeds = new Set(context.settings.seeds)
  }

  /** Joins every address of every target, `[name/]host[:port]`. */
  join(targets: readonly string[], onDone: (result: JoinResult) => void): void {
    for (const target of targets) if (this.#seeds.size < MAX_SEEDS) this.#seeds.add(target)
    const failed: Failure[] = []
    let contacted = 0
    this.#resolveAll(targets, failed, (endpoints) => {
      const waiting = [...endpoints]
      let open = 1
      const next = (): void => {
        open--
        while (open < MAX_CONCURRENT_JOINS && waiting.length > 0) {
          const endpoint = waiting.shift()!
          open++
          this.#joinOne(endpoint, (error) => {
            const target = formatEndpoint(endpoint.address, endpoint.port)
            if (error === undefined) contacted++
            else failed.push({ target, error })
            next()
          })
        }
        if (open === 0) onDone({ contacted, failed })
      }
      next()
    })
  }

  #resolveAll(
    targets: readonly string[],
    failed: Failure[],
    onDone: (endpoints: readonly Endpoint[]) => void,
  ): void {
    const found = new Map<string, Endpoint>()
    let open = targets.length
    if (open === 0) return onDone([])
    for (const target of targets) {
      this.#resolve(target, (result) => {
        if (result instanceof MemberlistError) failed.push({ target, error: result })
        else for (const one of result) found.set(formatEndpoint(one.address, one.port), one)
        if (--open === 0) onDone([...found.values()])
      })
    }
  }

  /** Resolves a target's addresses, excluding this node's own. */
  #resolve(target: string, onDone: (result: Endpoint[] | MemberlistError) => void): void {
    const { settings, network } = this.#context
    const parsed = parseTarget(target, settings.port)
    if (parsed === undefined) {
      const text = `${JSON.stringify(target)} is not a valid address; expected host, host:port or [IPv6]:port`
      return onDone(new MemberlistError('ERR_ARGUMENT', text))
    }
    const { host, port } = parsed
    const finish = (addresses: readonly string[]): void => {
      const endpoints = addresses.map((address) => ({ address, port }))
      onDone(endpoints.filter((endpoint) => !this.#isSelf(endpoint)))
    }
    const ip = parseAddress(host)
    if (ip !== undefined) return finish([formatAddress(ip)!])
    network.resolve(host, (addresses) => {
      if (addresses.length > 0) finish(addresses)
      else onDone(new MemberlistError('ERR_CONNECTION', `cannot resolve ${host}`))
    })
  }

  #isSelf({ address, port }: Endpoint): boolean {
    const { addr, port: ownPort } = this.#context.settings
    return port === ownPort && address === formatAddress(addr)
  }

  /**
   * Fails if the other node keeps this node's name for another address, since it then ignores this
   * node.
   */
  #joinOne(to: Endpoint, onDone: (error?: MemberlistError) => void): void {
    this.#pushPull(to, undefined, (result) => {
      if (result instanceof MemberlistError) return onDone(result)
      if (this.#nameConflict(to, result) === undefined) return onDone()
      // That list was sent before the merge, which may have released the name of a dead member.
      this.#readTable(to, (after) => {
        if (after instanceof MemberlistError) return onDone(after)
        onDone(this.#nameConflict(to, membersIn(after.records)))
      })
    })
  }

  #nameConflict(to: Endpoint, found: readonly Member[]): MemberlistError | undefined {
    const { name } = this.#context.settings
    const other = found.find((member) => member.name === name && member.state !== 'left')
    if (other === undefined || this.#isSelf(other)) return undefined
    const holder = `${other.state} member at ${formatEndpoint(other.address, other.port)}`
    const text = `the name ${JSON.stringify(name)} belongs to the ${holder}; use another name, or wait until that member is forgotten`
    return cannotJoin(to, text)
  }

  /**
   * Exchanges tables with one node.
   *
   * @param expected the members that the node may be; undefined to join any node. Each side checks
   *   the table that it receives on this connection, so nothing is merged if another node has the
   *   address by now.
   */
  #pushPull(to: Endpoint, expected: Expected, onDone: (result: Found) => void): void {
    const { clock, dialer, tables, settings, counters } = this.#context
    const startedAtMs = clock.now()
    dialer.call(
      to,
      tables.encode(expected === undefined, expected),
      true,
      settings.tcpTimeoutMs,
      (response) => {
        const result = this.#merge(to, expected, response)
        if (result instanceof MemberlistError) {
          counters.failedPushPulls++
        } else {
          counters.pushPulls++
          counters.lastPushPullMs = clock.now() - startedAtMs
        }
        onDone(result)
      },
    )
  }

  #merge(to: Endpoint, expected: Expected, response: StreamResult): Found {
    const table = tableIn(to, response)
    if (table instanceof MemberlistError) return table
    const join = expected === undefined
    const found = membersIn(table.records)
    const problem =
      join || overlaps(membersIn(expected), found)
        ? this.#context.tables.merge({ ...table, join })
        : `the address no longer belongs to ${expected.map(({ name }) => name).join(' or ')}`
    return problem === undefined ? found : cannotJoin(to, problem)
  }

  /**
   * Reads another node's member list by offering an empty one, so that neither side merges
   * anything.
   */
  #readTable(to: Endpoint, onDone: (result: PushPull | MemberlistError) => void): void {
    const { dialer, settings } = this.#context
    const empty = encodePushPull({ join: false, records: [], userState: Buffer.alloc(0) })
    dialer.call(to, empty, true, settings.tcpTimeoutMs, (response) => onDone(tableIn(to, response)))
  }

  /** The push/pull interval. It grows with the cluster, as the table does. */
  intervalMs(): number {
    const { settings, members } = this.#context
    const times = members.size <= 32 ? 1 : Math.ceil(Math.log2(members.size) - 5) + 1
    return settings.pushPullIntervalMs * times
  }

  /** Syncs state with a random alive member. */
  syncWithRandomMember(): void {
    const { members, application } = this.#context
    const [member] = members.pick(1, ({ state }) => state === 'alive')
    if (member === undefined) return
    this.#pushPull(member, [member.toPushPull()], (result) => {
      if (result instanceof MemberlistError) application.onWarning('PUSH_PULL', result.message)
    })
  }

  /**
   * Retries some dead members, and some seeds that are not members. After a long partition both
   * sides have removed each other, so nothing else would reconnect them. Failures are expected, and
   * are not reported.
   */
  rejoin(): void {
    const { members } = this.#context
    const dead = [...members.others, ...members.former].filter(({ state }) => state === 'dead')
    for (const endpoint of this.#sample(dead)) this.#retry(endpoint, false)
    for (const seed of this.#sample([...this.#seeds])) {
      this.#resolve(seed, (result) => {
        if (result instanceof MemberlistError) return
        for (const endpoint of this.#sample(result)) this.#retry(endpoint, true)
      })
    }
  }

  #retry(endpoint: Endpoint, isSeed: boolean): void {
    const { members, application } = this.#context
    if (members.at(endpoint)?.isGone === false) return
    // The first contact with a seed needs no check, because the application asked for it.
    if (!members.hasKnown(endpoint)) return this.#pushPull(endpoint, undefined, () => {})
    this.#readTable(endpoint, (table) => {
      if (table instanceof MemberlistError) return
      const found = membersIn(table.records)
      if (isOwnCluster(this.#context, found, endpoint, isSeed)) {
        if (application.acceptsMerge(found)) this.#pushPull(endpoint, table.records, () => {})
        return
      }
      if (!isSeed) return
      const seed = formatEndpoint(endpoint.address, endpoint.port)
      const advice = 'If it belongs to this cluster, let it join a member'
      application.onWarning(
        'REFUSED',
        `not rejoining ${seed}: an unknown node has that address now. ${advice}`,
      )
    })
  }

  #sample<T>(items: readonly T[]): T[] {
    const left = [...items]
    const sample: T[] = []
    while (sample.length < REJOIN_SAMPLE_SIZE && left.length > 0) {
      sample.push(...left.splice(Math.floor(this.#context.random() * left.length), 1))
    }
    return sample
  }
}

function tableIn(from: Endpoint, response: StreamResult): PushPull | MemberlistError {
  if (response instanceof MemberlistError) return response
  if (response?.kind === 'pushPull') return response.pushPull
  const where = formatEndpoint(from.address, from.port)
  const text = `${where} answered with ${response?.kind ?? 'nothing'} instead of its member list`
  return new MemberlistError('ERR_CONNECTION', text)
}

function cannotJoin({ address, port }: Endpoint, reason: string): MemberlistError {
  const text = `cannot join ${formatEndpoint(address, port)}: ${reason}`
  return new MemberlistError('ERR_CONNECTION', text)
}
