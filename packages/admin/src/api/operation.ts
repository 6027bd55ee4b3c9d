import { randomUUID } from 'node:crypto'

import {
  describeFailures,
  failureOf,
  type Discovered,
  type Params,
  type Transport,
} from './transport.ts'
import { gather, type Gathered } from '../http/gather.ts'
import { readAs } from '../responses/fields.ts'
import { INFO } from '../responses/nodes.ts'
import { onNode } from '../responses/scope.ts'
import { type Json, ShapeError } from '../shapes.ts'
import { SourceError } from '../http/upstream-error.ts'
import { AdminError, type AdminErrorCode } from './error.ts'
import type { AdminResult, NodeFailure } from './types.ts'

export type OnNode<T> = T & { readonly node: string }

/** One call of Admin: sends requests to many nodes and records every node that drops out. */
export class Operation {
  readonly transport: Transport
  readonly failed: NodeFailure[] = []
  readonly absent: NodeFailure[] = []
  readonly warnings: string[] = []
  /** Error codes that mean "nothing to do on this node". */
  readonly absentCodes = new Set(['TOPIC_NOT_FOUND', 'CHANNEL_NOT_FOUND'])

  /** Whether `discover` has found a node with replication, whose peers know which nodes are missing. */
  hasReplication = false
  /** What the first call of `discover` has found. */
  discovered: Discovered | undefined
  /** The nodes that may have the topic and were not asked, once `departed.ts` has looked for them. */
  away: readonly NodeFailure[] | undefined

  readonly isWholeCluster: boolean
  #id: string | undefined
  /** Nodes that hold only the topic's settings. They are left out of `absent`. */
  readonly #unlisted = new Set<string>()
  readonly #features = new Map<string, readonly string[]>()
  #missed: readonly NodeFailure[] = []

  /** @param isWholeCluster whether changes are meant for every node, even those that are not addressed. */
  constructor(transport: Transport, isWholeCluster: boolean) {
    this.transport = transport
    this.isWholeCluster = isWholeCluster
  }

  /**
   * Parameters that make replicated nodes record a change in the cluster catalog exactly once. Other nodes ignore them.
   *
   * @param step distinguishes the changes of one operation.
   */
  scope(step: string): Params {
    return {
      cluster: String(this.isWholeCluster),
      request_id: `${(this.#id ??= randomUUID())}-${step}`,
    }
  }

  /** The nodes that have the topic, or all nodes. There may be none. */
  async discover(topic?: string): Promise<string[]> {
    const discovered = await this.transport.discover(topic)
    this.discovered ??= discovered
    const {
      addresses,
      failed,
      warnings,
      missed = [],
      hasReplication = false,
      unlisted = [],
    } = discovered
    this.hasReplication ||= hasReplication
    for (const node of unlisted) this.#unlisted.add(node)
    this.failed.push(...failed)
    this.warnings.push(...warnings)
    if (this.isWholeCluster) this.#missed = missed
    const hasFailed = (address: string): boolean =>
      this.failed.some(({ node, kind }) => node === address && kind === 'nsqd')
    return addresses.filter((address) => !hasFailed(address)).toSorted()
  }

  /** An operation for a step that does not depend on the nodes that have failed so far. It keeps the warnings. */
  nextStep(): Operation {
    const next = new Operation(this.transport, this.isWholeCluster)
    next.warnings.push(...this.result([]).warnings)
    return next
  }

  /** The node that has a message. Only one that answers for the cluster may name another. */
  holderOf(body: { readonly node?: unknown }, asked: string): string {
    return (this.transport.scope === 'cluster' && onNode.node.read(body.node, 'node')) || asked
  }

  /** Whether all these nodes, as `discover` found them, keep consumers of the topic away. */
  areUnlisted(nodes: readonly string[]): boolean {
    return nodes.every((node) => this.#unlisted.has(node))
  }

  /** @throws {AdminError} `NO_CLUSTER` */
  async allNodes(): Promise<string[]> {
    const nodes = await this.discover()
    this.expectSome(nodes, 'NO_CLUSTER', 'no nsqd is registered with nsqlookupd')
    return nodes
  }

  /** @throws {AdminError} `TOPIC_NOT_FOUND` */
  async topicNodes(topic: string): Promise<string[]> {
    const nodes = await this.discover(topic)
    this.expectTarget(nodes, topic)
    return nodes
  }

  /** The features of each node that responds. NSQ's nsqd has none. */
  async features(nodes: readonly string[]): Promise<Map<string, readonly string[]>> {
    const infos = await this.read(nodes, '/info', {}, (json) => ({
      list: readAs(INFO, json).features,
    }))
    for (const { node, list } of infos) this.#features.set(node, list)
    return new Map(infos.map(({ node, list }) => [node, list]))
  }

  /** As {@link features} or {@link supporting} has found. */
  hasFeature(node: string, feature: string): boolean {
    return this.#features.get(node)?.includes(feature) === true
  }

  /**
   * The nodes that have a feature. NSQ's nsqd ignores unknown parameters, so this check must precede any request that
   * relies on one.
   *
   * @param lacking where to record the other nodes.
   * @throws {AdminError} `NOT_SUPPORTED` if no node has it.
   */
  async supporting(
    nodes: readonly string[],
    feature: string,
    description: string,
    lacking: NodeFailure[] = this.failed,
  ): Promise<string[]> {
    const features = await this.features(nodes)
    const able = nodes.filter((node) => features.get(node)?.includes(feature))
    const problem = `no nsqd with this topic supports ${description}: ${nodes.join(', ')}`
    this.expectSome(able, 'NOT_SUPPORTED', problem)
    for (const node of features.keys()) {
      const message = `${node} does not support ${description}`
      if (!able.includes(node)) lacking.push({ node, kind: 'nsqd', code: 'NOT_SUPPORTED', message })
    }
    return able
  }

  read<T>(
    nodes: readonly string[],
    path: string,
    params: Params,
    parse: (json: Json, node: string) => T,
    kind: NodeFailure['kind'] = 'nsqd',
  ): Promise<OnNode<T>[]> {
    const read = async (node: string): Promise<T> =>
      parse(await this.transport.request(node, { method: 'GET', path, params, kind }), node)
    return this.each(nodes, read, kind)
  }

  /** Runs `work` for all nodes in parallel. Returns the results of those that succeed. */
  async each<T>(
    nodes: readonly string[],
    work: (node: string) => Promise<T>,
    kind: NodeFailure['kind'] = 'nsqd',
  ): Promise<OnNode<T>[]> {
    return this.#record(await gather(nodes, (node) => checked(node, work(node))), kind)
  }

  post(node: string, path: string, params: Params): Promise<Json> {
    return this.transport.request(node, { method: 'POST', path, params })
  }

  /** Sends a request whose response has no content. */
  postAll(
    nodes: readonly string[],
    path: string,
    params: Params,
    kind: NodeFailure['kind'] = 'nsqd',
  ): Promise<OnNode<object>[]> {
    const request = { method: 'POST', path, params, kind } as const
    return this.each(nodes, (node) => this.transport.request(node, request).then(() => ({})), kind)
  }

  /** The nodes of a replicated cluster whose messages no responding node serves. */
  get missed(): readonly NodeFailure[] {
    return this.#missed
  }

  /** For a change that the catalog does not bring to absent nodes: they count as failed, and not only as a warning. */
  requireAllNodes(): void {
    for (const one of this.#missed) {
      this.failed.push({
        ...one,
        message: `${one.message}; repeat the command when they can be reached`,
      })
    }
    this.#missed = []
  }

  /** For a change that concerns no messages of absent nodes. */
  excuseMissed(): void {
    for (const { node } of this.#missed)
      this.warnings.push(`skipped ${node}, which the change does not need`)
    this.#missed = []
  }

  /** Forgets the failures with this code, and returns their nodes. */
  takeFailed(code: string): string[] {
    const all = this.failed.splice(0)
    this.failed.push(...all.filter((one) => one.code !== code))
    return all.filter((one) => one.code === code).map(({ node }) => node)
  }

  /** Throws if nothing was found although every node responded. */
  expectSome(found: readonly unknown[], code: AdminErrorCode, message: string): void {
    if (found.length > 0 || this.failed.length > 0) return
    throw new AdminError(code, message, this.result([]))
  }

  expectTarget(found: readonly unknown[], topic: string, channel?: string): void {
    if (channel === undefined)
      this.expectSome(found, 'TOPIC_NOT_FOUND', `no nsqd has topic ${topic}`)
    else this.expectSome(found, 'CHANNEL_NOT_FOUND', `no nsqd has channel ${topic}/${channel}`)
  }

  result<T>(nodes: readonly OnNode<T>[]): AdminResult<T> {
    const missed = this.#missed.map(({ node, message }) => `${node}: ${message}`)
    return {
      ok: this.failed.length === 0,
      nodes,
      failed: distinct(this.failed),
      absent: distinct(
        this.absent.filter(({ node, kind }) => kind !== 'nsqd' || !this.#unlisted.has(node)),
      ),
      warnings: [...new Set([...this.warnings, ...missed, ...(this.transport.gaps ?? [])])],
    }
  }

  #record<T>({ responses, errors }: Gathered<string, T>, kind: NodeFailure['kind']): OnNode<T>[] {
    for (const error of errors) {
      const failure = failureOf(error, kind)
      if (!this.absentCodes.has(failure.code)) this.failed.push(failure)
      else if (kind === 'nsqd' || this.transport.reportsAbsentLookupds === true)
        this.absent.push(failure)
    }
    return responses.map(({ source, value }) => ({ node: source, ...value }))
  }
}

/** A failure of one node that Admin detects itself. */
export function refusal(node: string, code: string, message: string): SourceError {
  return new SourceError(message, node, 200, undefined, code)
}

export function incomplete(result: AdminResult): AdminError {
  const reached = result.nodes.map(({ node }) => node).join(', ') || 'no node'
  const message = `failed on ${describeFailures(result.failed)}; succeeded on ${reached}`
  return new AdminError('INCOMPLETE', message, result)
}

export function sum<K extends string>(
  items: readonly Readonly<Record<K, number>>[],
  key: K,
): number {
  return items.reduce((total, item) => total + item[key], 0)
}

function checked<T>(node: string, work: Promise<T>): Promise<T> {
  return work.catch((error: unknown) => {
    if (!(error instanceof ShapeError)) throw error
    throw refusal(node, 'BAD_RESPONSE', `invalid response from ${node}: ${error.message}`)
  })
}

/** One failure per server, sorted by address. */
function distinct(failures: readonly NodeFailure[]): NodeFailure[] {
  if (failures.length < 2) return [...failures]
  const byServer = new Map(failures.map((one) => [`${one.node} ${one.kind}`, one]))
  return [...byServer.keys()].toSorted().map((key) => byServer.get(key)!)
}
