// Tells `Queue` and the outbox relay which nodes may have a job of a topic without partitions.
// See docs/dev/calls-across-nodes.md#stopped-nodes.

import { SourceError } from '../http/upstream-error.ts'
import { readAs } from '../responses/fields.ts'
import { CANCELLED } from '../responses/messages.ts'
import { INFO } from '../responses/nodes.ts'
import { serversOf } from './arguments.ts'
import { departureAges, emptyLists, incompleteLists } from './departed.ts'
import { AdminError } from './error.ts'
import { Operation } from './operation.ts'
import { describeFailures, type Transport } from './transport.ts'
import type { AdminOptions } from './types.ts'

/** The codes with which a node says that it has no message with an id. */
const UNKNOWN_ID = new Set(['MESSAGE_NOT_FOUND', 'TOPIC_NOT_FOUND', 'INVALID_ARG_PUBLISH_ID'])

/** For the HTTP address of each node, how many milliseconds ago it has stopped. */
type StoppedNodes = ReadonlyMap<string, number>

/** Both maps are empty for a partitioned topic, since any node reaches its jobs. */
export interface TopicSurvey {
  /** For the HTTP address of each running node with the topic, its TCP address. */
  readonly running: ReadonlyMap<string, string>
  /** Includes, with the age 0, those that are listed but fail to respond, and nsqlookupds that may not list all nodes. */
  readonly stopped: StoppedNodes
  /** Set if nodes are listed and none has ever answered, as when their HTTP ports are closed to this process. */
  readonly lacksAccess?: boolean
  /** Set if a running node may adopt the jobs of a stopped one. */
  readonly isReplicated?: boolean
  /** Set if the one running node is the whole cluster. Its address in `running` may then be one that only it knows. */
  readonly isLone?: boolean
}

export class TopicNodes {
  readonly #options: AdminOptions
  #transport: Promise<Transport> | undefined
  #hasReplication = false
  readonly #partitioned = new Set<string>()
  #hasReachedNode = false
  #isClosed = false

  constructor(options: AdminOptions) {
    this.#options = options
  }

  /**
   * The nodes that had the topic when they left discovery, unless they were retired, tombstoned or
   * forgotten. While there are none, this costs one request to each nsqlookupd.
   *
   * @throws {AdminError} if no nsqlookupd responds.
   */
  async departed(topic: string): Promise<StoppedNodes> {
    if (this.#hasReplication) return new Map()
    const transport = await this.#connect()
    const { ages, failed } = await departureAges(transport, transport.lookupds, topic)
    if (failed.length > 0)
      throw new AdminError(
        'UNREACHABLE',
        `failed to query any nsqlookupd: ${describeFailures(failed)}`,
      )
    if (ages.size === 0) return ages
    const { addresses, hasReplication = false } = await transport.discover()
    this.#hasReplication = hasReplication
    // A node may have lost only one of its nsqlookupds.
    return new Map(hasReplication ? [] : [...ages].filter(([node]) => !addresses.includes(node)))
  }

  /** @throws {AdminError} if no nsqlookupd responds. */
  async survey(topic: string): Promise<TopicSurvey> {
    const routed = { running: new Map(), stopped: new Map() }
    if (this.#partitioned.has(topic)) return routed
    // A node that returns during the discovery is on the first list, and one that leaves on the second.
    const before = await this.departed(topic)
    const operation = new Operation(await this.#connect(), true)
    const addresses = await operation.discover(topic)
    this.#hasReplication = operation.hasReplication
    if (operation.discovered?.isPartitioned === true) {
      this.#partitioned.add(topic)
      return routed
    }
    const [infos, after] = await Promise.all([
      operation.read(addresses, '/info', {}, (json) => ({ info: readAs(INFO, json) })),
      this.departed(topic),
    ])
    const failed = operation.failed.filter(({ kind }) => kind === 'nsqd')
    const doubts = [...incompleteLists(operation), ...emptyLists(operation)]
    const stopped = new Map([
      ...[...failed, ...operation.missed, ...doubts].map(({ node }) => [node, 0] as const),
      ...before,
      ...after,
    ])
    const running = new Map<string, string>()
    for (const { node, info } of infos) {
      stopped.delete(node)
      const { hostname } = new URL(node.includes('://') ? node : `http://${node}`)
      if (info.features.includes('jobs')) running.set(node, `${hostname}:${info.tcp_port}`)
    }
    const fleet = operation.discovered!.fleet!
    this.#hasReachedNode ||= fleet.asked.some((node) => !fleet.failed.includes(node))
    const lacksAccess = !this.#hasReachedNode && failed.length > 0
    const isLone = operation.transport.lookupds.length === 1 && infos.some(({ info }) => info.lone)
    return {
      running,
      stopped,
      lacksAccess,
      ...(isLone && { isLone }),
      ...(this.#hasReplication && { isReplicated: true }),
    }
  }

  /**
   * What a cancellation would meet on one node; undefined if that does not know the id. Rejects if it cannot tell.
   * This uses the route, since on `POST /calls` a replicated node answers for all nodes, and waits for a hung one.
   */
  async lookUp(node: string, topic: string, id: string): Promise<'waiting' | 'late' | undefined> {
    const transport = await this.#connect()
    const params = { topic, publish_id: id, dry_run: 'true' }
    try {
      const json = await transport.request(node, {
        method: 'POST',
        path: '/message/cancel',
        params,
      })
      const { cancelled, late } = readAs(CANCELLED, json)
      // A message that no channel has yet is in neither list.
      return cancelled.length > 0 || late.length === 0 ? 'waiting' : 'late'
    } catch (error) {
      if (error instanceof SourceError && UNKNOWN_ID.has(error.serverCode ?? '')) return undefined
      throw error
    }
  }

  close(): void {
    this.#isClosed = true
    this.#transport?.then((transport) => transport.close()).catch(() => undefined)
  }

  #connect(): Promise<Transport> {
    if (this.#isClosed) throw new AdminError('CLOSED', 'this Admin is closed')
    const options = this.#options
    this.#transport ??= import('./connect.ts').then(({ connect }) =>
      connect(serversOf(options), options),
    )
    return this.#transport
  }
}
