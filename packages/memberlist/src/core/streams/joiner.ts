// Compares tables with other members: to join, now and then to catch what gossip missed, and to find again who was lost.

import { MemberlistError } from '../../errors.ts'
import { formatAddress, formatEndpoint, parseAddress } from '../address.ts'
import type { Application } from '../application.ts'
import type { Counters } from '../counters.ts'
import type { Clock, Endpoint, Network, Random } from '../environment.ts'
import type { Members } from '../members/members.ts'
import type { Settings } from '../settings.ts'
import type { Dialer, StreamResult } from './dialer.ts'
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
          this.pushPull(endpoint, true, (error) => {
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

  /** Compares tables with one member. */
  pushPull(to: Endpoint, join: boolean, onDone: (error?: MemberlistError) => void): void {
    const { clock, dialer, tables, settings, counters } = this.#parts
    const startedAtMs = clock.now()
    const finish = (error?: MemberlistError): void => {
      if (error === undefined) {
        counters.pushPulls++
        counters.lastPushPullMs = clock.now() - startedAtMs
      } else {
        counters.failedPushPulls++
      }
      onDone(error)
    }
    dialer.call(to, tables.encode(join), true, settings.tcpTimeoutMs, (result) =>
      finish(this.#merge(to, join, result)),
    )
  }

  #merge(to: Endpoint, join: boolean, result: StreamResult): MemberlistError | undefined {
    if (result instanceof MemberlistError) return result
    const where = formatEndpoint(to.address, to.port)
    if (result?.kind !== 'pushPull') {
      const text = `${where} answered with ${result?.kind ?? 'nothing'} instead of its member list`
      return new MemberlistError('ERR_CONNECTION', text)
    }
    const problem = this.#parts.tables.merge({ ...result.pushPull, join })
    if (problem === undefined) return undefined
    return new MemberlistError('ERR_CONNECTION', `cannot join ${where}: ${problem}`)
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
    this.pushPull(member, false, (error) => {
      if (error !== undefined) application.onWarning('PUSH_PULL', error.message)
    })
  }

  /**
   * Tries some members that were lost, and some seeds that aren't members. After a long cut both sides have forgotten each
   * other, and nothing else would bring them together. Failures are what is expected here, so nobody hears of them.
   */
  rejoin(): void {
    const { members } = this.#parts
    const dead = members.others.filter(({ state }) => state === 'dead')
    for (const endpoint of this.#some([...dead, ...members.lost])) this.#tryAgain(endpoint)
    for (const seed of this.#some([...this.#seeds])) {
      this.#resolve(seed, (result) => {
        if (result instanceof MemberlistError) return
        for (const endpoint of this.#some(result)) this.#tryAgain(endpoint)
      })
    }
  }

  #tryAgain(endpoint: Endpoint): void {
    const member = this.#parts.members.at(endpoint)
    if (member === undefined || member.isGone) this.pushPull(endpoint, true, () => {})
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
