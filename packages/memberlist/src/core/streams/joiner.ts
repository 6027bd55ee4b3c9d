// Compares tables with other members: to join, now and then to catch what gossip missed, and to find again who was lost.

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

const MAX_AT_ONCE = 8
const MAX_SEEDS = 64
/** Of those that were lost, how many are tried at a time. */
const MAX_TRIED_AGAIN = 4

export interface JoinResult {
  /** How many addresses were joined. */
  readonly contacted: number
  readonly failed: readonly { readonly target: string; readonly error: MemberlistError }[]
}

export interface JoinerParts {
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
  readonly #parts: JoinerParts
  /** What the program wants to be joined, now and whenever it is lost. */
  readonly #seeds: Set<string>

  constructor(parts: JoinerParts) {
    this.#parts = parts
    this.#seeds = new Set(parts.settings.seeds)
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
        while (open < MAX_AT_ONCE && waiting.length > 0) {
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

  /** Gives the addresses of a target, without our own. */
  #resolve(target: string, onDone: (result: Endpoint[] | MemberlistError) => void): void {
    const { settings, network } = this.#parts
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
    const { addr, port: ownPort } = this.#parts.settings
    return port === ownPort && address === formatAddress(addr)
  }

  /** Fails if the other node keeps this node's name for another address, since it then ignores this node. */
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
    const { name } = this.#parts.settings
    const other = found.find((member) => member.name === name && member.state !== 'left')
    if (other === undefined || this.#isSelf(other)) return undefined
    const holder = `${other.state} member at ${formatEndpoint(other.address, other.port)}`
    const text = `the name ${JSON.stringify(name)} belongs to the ${holder}; use another name, or wait until that member is forgotten`
    return cannotJoin(to, text)
  }

  /**
   * Exchanges tables with one node.
   *
   * @param expected the members that the node may be; undefined to join whoever responds. Each side checks the table
   * that it receives on this connection, so nothing is merged if another node has the address by now.
   */
  #pushPull(to: Endpoint, expected: Expected, onDone: (result: Found) => void): void {
    const { clock, dialer, tables, settings, counters } = this.#parts
    const startedAtMs = clock.now()
    dialer.call(
      to,
      tables.encode(expected === undefined, expected),
      true,
      settings.tcpTimeoutMs,
      (answer) => {
        const result = this.#merge(to, expected, answer)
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

  #merge(to: Endpoint, expected: Expected, answer: StreamResult): Found {
    const table = tableIn(to, answer)
    if (table instanceof MemberlistError) return table
    const join = expected === undefined
    const found = membersIn(table.records)
    const problem =
      join || overlaps(membersIn(expected), found)
        ? this.#parts.tables.merge({ ...table, join })
        : `the address no longer belongs to ${expected.map(({ name }) => name).join(' or ')}`
    return problem === undefined ? found : cannotJoin(to, problem)
  }

  /** Reads another node's member list by offering an empty one, so that neither side merges anything. */
  #readTable(to: Endpoint, onDone: (result: PushPull | MemberlistError) => void): void {
    const { dialer, settings } = this.#parts
    const empty = encodePushPull({ join: false, records: [], userState: Buffer.alloc(0) })
    dialer.call(to, empty, true, settings.tcpTimeoutMs, (answer) => onDone(tableIn(to, answer)))
  }

  /** The time between two comparisons. It grows with the cluster, since a table does too. */
  intervalMs(): number {
    const { settings, members } = this.#parts
    const times = members.size <= 32 ? 1 : Math.ceil(Math.log2(members.size) - 5) + 1
    return settings.pushPullIntervalMs * times
  }

  /** Compares tables with a random member. */
  compare(): void {
    const { members, application } = this.#parts
    const [member] = members.pick(1, ({ state }) => state === 'alive')
    if (member === undefined) return
    this.#pushPull(member, [member.toPushPull()], (result) => {
      if (result instanceof MemberlistError) application.onWarning('PUSH_PULL', result.message)
    })
  }

  /**
   * Tries some members that were lost, and some seeds that aren't members. After a long cut both sides have forgotten each
   * other, and nothing else would bring them together. Failures are what is expected here, so nobody hears of them.
   */
  rejoin(): void {
    const { members } = this.#parts
    const dead = [...members.others, ...members.former].filter(({ state }) => state === 'dead')
    for (const endpoint of this.#some(dead)) this.#tryAgain(endpoint, false)
    for (const seed of this.#some([...this.#seeds])) {
      this.#resolve(seed, (result) => {
        if (result instanceof MemberlistError) return
        for (const endpoint of this.#some(result)) this.#tryAgain(endpoint, true)
      })
    }
  }

  #tryAgain(endpoint: Endpoint, isSeed: boolean): void {
    const { members, application } = this.#parts
    if (members.at(endpoint)?.isGone === false) return
    // The first contact with a seed is what the program asked for.
    if (!members.hasKnown(endpoint)) return this.#pushPull(endpoint, undefined, () => {})
    this.#readTable(endpoint, (table) => {
      if (table instanceof MemberlistError) return
      const found = membersIn(table.records)
      if (isOwnCluster(this.#parts, found, endpoint, isSeed)) {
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

  #some<T>(items: readonly T[]): T[] {
    const left = [...items]
    const some: T[] = []
    while (some.length < MAX_TRIED_AGAIN && left.length > 0) {
      some.push(...left.splice(Math.floor(this.#parts.random() * left.length), 1))
    }
    return some
  }
}

function tableIn(from: Endpoint, answer: StreamResult): PushPull | MemberlistError {
  if (answer instanceof MemberlistError) return answer
  if (answer?.kind === 'pushPull') return answer.pushPull
  const where = formatEndpoint(from.address, from.port)
  const text = `${where} answered with ${answer?.kind ?? 'nothing'} instead of its member list`
  return new MemberlistError('ERR_CONNECTION', text)
}

function cannotJoin({ address, port }: Endpoint, reason: string): MemberlistError {
  const text = `cannot join ${formatEndpoint(address, port)}: ${reason}`
  return new MemberlistError('ERR_CONNECTION', text)
}
