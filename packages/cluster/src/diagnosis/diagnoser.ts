// Tests what a node depends on, so that `tsq status` can name the part at fault. Nothing runs until
// somebody asks. See docs/dev/status.md#finding-the-part-at-fault.

import {
  type Diagnosis,
  isSound,
  LINK_RESULTS,
  type LinkOutcome,
  MAX_TESTED,
  SLOW_DISK_MS,
} from '@tsq/admin/stats'

import type { Probations } from '../detection/trust.ts'
import type { NatsAccess } from '../replication/nats/access.ts'
import { testCatchUp } from './catch-up.ts'
import { DiskTest, type OwnStream, testReplicas } from './disks.ts'
import { type OtherNode, testNodes } from './nodes.ts'
import { testServers } from './servers.ts'

/** Limits the work that repeated requests can cause. */
const REUSED_MS = 1_000
/** While a problem lasts, requests for `/stats` renew the results at this age, and omit them at twice that. */
const RENEWED_MS = 20_000

export interface Tested {
  /** Undefined until a NATS server has been connected. */
  readonly access: NatsAccess | undefined
  readonly stream: OwnStream | undefined
  readonly nodes: readonly OtherNode[]
  /** The addresses of those that answer pings late, which shows over more time than a test has. */
  readonly slowNodes?: readonly string[]
  /** Those that this node does not trust again yet. */
  readonly probations?: Probations | undefined
}

type Results = Omit<Diagnosis, 'age_ms'>

export class Diagnoser {
  readonly #disk: DiskTest
  #last: { readonly results: Results; readonly atMs: number } | undefined
  #running: Promise<void> | undefined

  constructor(dataPath: string) {
    this.#disk = new DiskTest(dataPath)
  }

  /** Takes about half a second if everything works, and at most about 12 s. */
  async run(tested: Tested): Promise<Diagnosis> {
    if (this.#ageMs > REUSED_MS) {
      this.#running ??= this.#all(tested)
        .then((results) => void (this.#last = { results, atMs: performance.now() }))
        .finally(() => (this.#running = undefined))
      await this.#running
    }
    return this.#report(tested)
  }

  #report({ access, slowNodes = [], probations }: Tested): Diagnosis {
    const slow = slowNodes.length > 0 && { slow_nodes: slowNodes.slice(0, MAX_TESTED.nodes) }
    const all = [...reported('nats', access?.probations()), ...reported('nsqd', probations)]
    const untrusted = all.length > 0 && { probations: all.slice(0, MAX_TESTED.nodes) }
    return { age_ms: this.#ageMs, ...this.#last!.results, ...slow, ...untrusted }
  }

  /** The last results, for a reader that cannot wait. Renews them for its next request. */
  recent(tested: Tested, onDefect: (error: unknown) => void): Diagnosis | undefined {
    const ageMs = this.#ageMs
    if (ageMs > RENEWED_MS) this.run(tested).catch(onDefect)
    return ageMs > 2 * RENEWED_MS ? undefined : this.#report(tested)
  }

  get #ageMs(): number {
    return Math.round(performance.now() - (this.#last?.atMs ?? -Infinity))
  }

  async #all(tested: Tested): Promise<Results> {
    const startMs = performance.now()
    const [results, catchUp, members] = await Promise.all([
      this.#confirmed(tested),
      tested.access && testCatchUp(tested.access),
      tested.access?.members(),
    ])
    const tookMs = Math.round(performance.now() - startMs)
    return {
      ...results,
      took_ms: tookMs,
      ...(catchUp && { catch_up: catchUp }),
      ...(members && { members }),
    }
  }

  /** A fault counts only if a second test finds it too, since a busy process can fail one. */
  async #confirmed(tested: Tested): Promise<Results> {
    const first = await this.#once(tested)
    return isFlawless(first) ? first : betterOf(first, await this.#once(tested))
  }

  async #once({ access, stream, nodes: others }: Tested): Promise<Results> {
    const testedLinks = Promise.resolve(access && testServers(access))
    const areLinksSound = testedLinks.then(
      (found) => found !== undefined && [...found.servers, ...found.routes].every(isSound),
      () => false,
    )
    const [links, nodes, replicas, diskMs] = await Promise.all([
      testedLinks,
      testNodes(others),
      access && stream && testReplicas(access, stream, areLinksSound),
      this.#disk.run(),
    ])
    return { servers: [], routes: [], ...links, nodes, replicas: replicas ?? [], disk_ms: diskMs }
  }
}

function reported(
  kind: 'nats' | 'nsqd',
  probations: Probations = [],
): NonNullable<Diagnosis['probations']> {
  return probations.map(([name, { failures, healthyMs, leftMs }]) => ({
    kind,
    name,
    failures,
    healthy_ms: healthyMs,
    left_ms: leftMs,
  }))
}

function isFlawless({ servers, routes, nodes, replicas, disk_ms: diskMs = 0 }: Results): boolean {
  const times = [diskMs, ...replicas.map(({ ms }) => ms)]
  return [...servers, ...routes, ...nodes].every(isSound) && Math.max(...times) < SLOW_DISK_MS
}

/** What the second test covers, each part with the better of its two outcomes. */
function betterOf(first: Results, second: Results): Results {
  const diskMs = second.disk_ms && Math.min(first.disk_ms ?? Infinity, second.disk_ms)
  return {
    servers: merged(first.servers, second.servers, ({ address }) => address),
    routes: merged(first.routes, second.routes, ({ from, to }) => `${from} ${to}`),
    nodes: merged(first.nodes, second.nodes, ({ address }) => address),
    replicas: merged(first.replicas, second.replicas, ({ name }) => name),
    disk_ms: diskMs,
  }
}

function merged<T extends Partial<LinkOutcome>>(
  first: readonly T[],
  second: readonly T[],
  keyOf: (item: T) => string,
): T[] {
  const rankOf = ({ result = 'ok' }: T): number => LINK_RESULTS.indexOf(result)
  return second.map((later) => {
    const earlier = first.find((one) => keyOf(one) === keyOf(later)) ?? later
    const order = rankOf(earlier) - rankOf(later) || (earlier.ms ?? 0) - (later.ms ?? 0)
    return order < 0 ? earlier : later
  })
}
