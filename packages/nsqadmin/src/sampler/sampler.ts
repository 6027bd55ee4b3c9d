// Polls every node's statistics at an interval, once for all users.

import { EventEmitter } from 'node:events'

import {
  type ClusterInfo,
  gather,
  httpAddressOf,
  type NodeInfo,
  SourceError,
  type SurveyResult,
  UpstreamError,
} from '@tsq/admin'
import type { NodeFailure } from '@tsq/admin/api'
import { backoffMs, type Logger } from '@tsq/daemon'
import { isRecordTopic } from '@tsq/protocol'

import type { NodeProblem } from '../api.ts'
import type { History, Subject } from '../history/history.ts'
import { ClusterState } from './cluster-state.ts'
import { NodeTopics } from './node-topics.ts'

/** Limits the responses in memory at a time, since those of a big cluster are large. */
const NODES_AT_A_TIME = 32
/** How often the nsqlookupds are polled for nodes and topics. */
const DISCOVERY_MS = 30_000
/** While a node is missing, so that its return is soon seen. */
const DISCOVERY_WHILE_MISSING_MS = 5_000
/**
 * nsqlookupd drops a dead node at once. The node stays here for as long as discovery remembers it. NSQ's nsqlookupd
 * remembers none, so it also stays for this long, and users see a failure rather than one node fewer.
 */
const MISSING_NODE_TTL_MS = 1.5 * DISCOVERY_MS
/** The delay of the sample after an action. */
const SOON_MS = 100
/** A failing node is polled with exponential backoff up to this interval, so that it does not delay every sample. */
const MAX_BACKOFF_MS = 60_000

/** A node, from sample to sample. */
interface SampledNode {
  readonly info: NodeInfo
  readonly address: string
  readonly topics: NodeTopics
  /** When it was last found, by the monotonic clock. */
  readonly foundAt: number
}

interface Failing {
  readonly since: number
  readonly error: string
  readonly isDenied: boolean
  readonly isSilent: boolean
  readonly failures: number
  readonly retryAt: number
}

interface SamplerEvents {
  /** A new sample is complete. The value is its time in milliseconds since 1970. */
  sample: [sampledAt: number]
}

interface SamplerOptions {
  readonly cluster: ClusterInfo
  readonly history: History
  readonly intervalMs: number
  readonly logger: Logger
  /** How long ago each node has left discovery; undefined if that is unknown. */
  readonly departures: () => Promise<ReadonlyMap<string, number> | undefined>
}

export class Sampler extends EventEmitter<SamplerEvents> {
  readonly state = new ClusterState()
  readonly #options: SamplerOptions
  #nodes: readonly SampledNode[] = []
  /** Topics that an nsqlookupd knows, with or without nodes. */
  #registered: readonly string[] = []
  readonly #failing = new Map<string, Failing>()
  #departed: ReadonlyMap<string, number> = new Map()
  #lookupProblems: readonly NodeProblem[] = []
  #discoveredAt = Number.NEGATIVE_INFINITY
  #sampledAt = 0
  /** When rates were last measured. */
  #countedAt = 0
  #tookMs = 0
  #timer: NodeJS.Timeout | undefined
  #sampling: Promise<void> | undefined
  #endedAt = Number.NEGATIVE_INFINITY
  /** Whether an early sample has been requested. */
  #isRefreshRequested = false
  #isClosed = false
  readonly #first = Promise.withResolvers<void>()

  constructor(options: SamplerOptions) {
    super()
    // Each viewer's stream adds a listener.
    this.setMaxListeners(0)
    this.#options = options
  }

  /** When the last sample was complete, in milliseconds since 1970; 0 before the first. */
  get sampledAt(): number {
    return this.#sampledAt
  }

  /** How long the last sample took. */
  get tookMs(): number {
    return this.#tookMs
  }

  get nodes(): readonly SampledNode[] {
    return this.#nodes
  }

  /** The responding nodes that only keep the settings of a topic. */
  unlistedNodes(topic: string): NodeInfo[] {
    return this.#nodes
      .filter(({ address }) => !this.#failing.has(address))
      .filter(({ topics }) => topics.report?.topics.get(topic)?.unlisted === true)
      .map(({ info }) => info)
  }

  /** When each node has left, in milliseconds since 1970, for those that discovery remembers. */
  get departed(): ReadonlyMap<string, number> {
    return this.#departed
  }

  get registeredTopics(): readonly string[] {
    return this.#registered
  }

  /** The servers that could not be queried. */
  get problems(): NodeProblem[] {
    const nodes = [...this.#failing].map(
      ([node, { since, error, isDenied, isSilent }]): NodeProblem => ({
        node,
        kind: 'nsqd',
        error,
        ...(isDenied && { isDenied }),
        ...(isSilent && { isSilent }),
        since,
      }),
    )
    return [...this.#lookupProblems, ...nodes]
  }

  start(): void {
    this.#schedule(0)
  }

  /** Requests an early sample and node discovery, after a change. */
  refreshSoon(): void {
    this.#discoveredAt = Number.NEGATIVE_INFINITY
    if (this.#isRefreshRequested) return
    this.#isRefreshRequested = true
    if (this.#sampling === undefined) this.#schedule(this.#soonMs)
  }

  /** Resolves when the first sample has ended. The request timeout limits each of its requests. */
  first(): Promise<void> {
    return this.#first.promise
  }

  /** Waits for the sample in progress. The owner closes the connections to the cluster. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#first.resolve()
    clearTimeout(this.#timer)
    await this.#sampling
  }

  #schedule(delayMs: number): void {
    if (this.#isClosed) return
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      const started = performance.now()
      this.#isRefreshRequested = false
      this.#sampling = this.#sample().finally(() => {
        this.#sampling = undefined
        this.#first.resolve()
        this.#tookMs = performance.now() - started
        this.#endedAt = performance.now()
        this.#schedule(this.#isRefreshRequested ? this.#soonMs : this.#pauseMs)
      })
    }, delayMs)
    this.#timer.unref()
  }

  /**
   * The time until the next sample. It ends in the middle of a step of the history, so that each step gets one
   * sample. It is at least as long as the last sample took, so that a slow cluster is not polled all the time.
   */
  get #pauseMs(): number {
    const { intervalMs } = this.#options
    const minMs = Math.max(SOON_MS, Math.min(this.#tookMs, intervalMs))
    const toMiddle = intervalMs - ((Date.now() + intervalMs / 2) % intervalMs)
    return toMiddle >= minMs ? toMiddle : toMiddle + intervalMs
  }

  /** Even after many actions in a row there is a pause between samples. */
  get #soonMs(): number {
    return Math.max(
      SOON_MS,
      this.#endedAt + Math.min(3 * this.#tookMs, this.#pauseMs) - performance.now(),
    )
  }

  async #sample(): Promise<void> {
    try {
      const isMissing = this.#failing.size + this.#departed.size > 0
      const intervalMs = isMissing ? DISCOVERY_WHILE_MISSING_MS : DISCOVERY_MS
      if (performance.now() - this.#discoveredAt >= intervalMs) await this.#discover()
      await this.#sampleNodes()
    } catch (error) {
      // An unexpected response must not crash the process; the next sample may succeed.
      this.#options.logger.error('sampling the cluster failed', {
        err: error,
        stack: error instanceof Error ? error.stack : undefined,
      })
    }
  }

  async #discover(): Promise<void> {
    const { cluster } = this.#options
    this.#discoveredAt = performance.now()
    const [results, ages] = await Promise.all([
      Promise.allSettled([cluster.nodes(), cluster.topics()]),
      this.#options.departures(),
    ])
    const [nodes, topics] = results
    if (nodes.status === 'fulfilled') this.#updateNodes(nodes.value.value, ages)
    // The last known nodes are better than none.
    else if (!(nodes.reason instanceof UpstreamError)) throw nodes.reason
    if (topics.status === 'fulfilled')
      this.#registered = topics.value.value.filter((name) => !isRecordTopic(name))
    this.#recordLookupErrors(results.flatMap(failuresOf))
  }

  #updateNodes(found: readonly NodeInfo[], ages: ReadonlyMap<string, number> | undefined): void {
    const departedBefore = this.#departed
    const listed = new Set(found.map(httpAddressOf))
    const departed = ages
      ? Array.from(ages, ([node, ms]) => [node, Date.now() - ms] as const)
      : [...departedBefore]
    // A node may have lost only one of its nsqlookupds.
    this.#departed = new Map(departed.filter(([node]) => !listed.has(node)))
    // One that has returned need not wait for the end of its backoff.
    for (const node of departedBefore.keys()) if (listed.has(node)) this.#failing.delete(node)
    const foundAt = performance.now()
    const known = new Map(this.#nodes.map((node) => [node.address, node]))
    const nodes = found
      .filter(({ http_port: port }) => port > 0)
      .map((info) => {
        const address = httpAddressOf(info)
        const topics = known.get(address)?.topics ?? new NodeTopics(this.state, address)
        known.delete(address)
        return { info, address, topics, foundAt }
      })
    // Without nsqlookupd the nodes describe themselves, and one that doesn't respond is still there.
    const missing = [...known.values()].filter((node) => {
      if (!this.#options.cluster.hasLookupds || this.#departed.has(node.address)) return true
      const isForgotten = departedBefore.has(node.address)
      return !isForgotten && foundAt - node.foundAt < MISSING_NODE_TTL_MS
    })
    this.#nodes = [...nodes, ...missing]
    const addresses = new Set(this.#nodes.map(({ address }) => address))
    for (const address of this.#failing.keys()) {
      if (!addresses.has(address)) this.#failing.delete(address)
    }
  }

  /** Nodes are found through nsqlookupd, or else by querying the configured nsqds. */
  #recordLookupErrors(failures: readonly Failure[]): void {
    const { cluster } = this.#options
    const kind = cluster.hasLookupds ? 'nsqlookupd' : 'nsqd'
    const addresses = cluster.hasLookupds ? cluster.lookupds : cluster.nsqds
    const before = new Map(this.#lookupProblems.map((problem) => [problem.node, problem.since]))
    this.#lookupProblems = addresses.flatMap((node) => {
      const failure = failures.find((one) => one.node === node)
      if (failure === undefined) return []
      const { message: error, isDenied, isSilent } = failure
      const since = before.get(node) ?? Date.now()
      return [
        {
          node,
          kind,
          error,
          ...(isDenied === true && { isDenied }),
          ...(isSilent === true && { isSilent }),
          since,
        } as const,
      ]
    })
  }

  async #sampleNodes(): Promise<void> {
    const { cluster, history } = this.#options
    const { state } = this
    const now = Date.now()
    const due = this.#nodes.filter(
      ({ address }) => (this.#failing.get(address)?.retryAt ?? 0) <= now,
    )
    const isEarly = now - this.#countedAt < this.#options.intervalMs / 2
    if (!isEarly) this.#countedAt = now
    state.beginRound(isEarly)
    const { responses } = await gather(
      due,
      (node) => this.#sampleNode(cluster, node),
      NODES_AT_A_TIME,
    )
    if (this.#isClosed) return
    const sampledAt = Date.now()
    state.endRound(sampledAt, responses.length)
    history.record(sampledAt, state.totals, this.#subjects(responses.map(({ source }) => source)))
    this.#sampledAt = sampledAt
    this.emit('sample', sampledAt)
  }

  async #sampleNode(cluster: ClusterInfo, { address, topics }: SampledNode): Promise<void> {
    const sentMs = Date.now()
    try {
      await cluster.api.get(
        address,
        '/stats',
        STATS_PARAMS,
        (json) => topics.take(json, performance.now(), { sentMs, receivedMs: Date.now() }),
        // A failing node has its own backoff here.
        false,
      )
      this.#failing.delete(address)
    } catch (error) {
      if (error instanceof SourceError) this.#recordFailure(address, error)
      throw error
    }
  }

  #recordFailure(address: string, { message: error, isDenied, isSilent }: SourceError): void {
    const before = this.#failing.get(address)
    const failures = (before?.failures ?? 0) + 1
    const now = Date.now()
    const backoff = { firstMs: this.#options.intervalMs, maxMs: MAX_BACKOFF_MS }
    const retryAt = now + backoffMs(backoff, failures - 1)
    const since = before?.since ?? now
    this.#failing.set(address, { since, error, isDenied, isSilent, failures, retryAt })
  }

  *#subjects(responded: readonly SampledNode[]): Generator<Subject> {
    for (const { address, topics } of responded) {
      yield { kind: 'node', key: address, totals: topics.totals }
    }
    for (const topic of this.state.topics.values()) {
      yield { kind: 'topic', key: topic.name, totals: topic.shown }
      for (const channel of topic.channels.values()) {
        yield { kind: 'channel', key: `${topic.name}/${channel.name}`, totals: channel.shown }
      }
    }
  }
}

const STATS_PARAMS = { format: 'json', include_clients: 'false' }

type Failure = Pick<NodeFailure, 'node' | 'message' | 'isDenied' | 'isSilent'>

function failuresOf(result: PromiseSettledResult<SurveyResult<unknown>>): readonly Failure[] {
  if (result.status === 'fulfilled') return result.value.failed
  const reason: unknown = result.reason
  if (!(reason instanceof UpstreamError)) return []
  return reason.errors.map(({ address, message, isDenied, isSilent }) => ({
    node: address,
    message,
    isDenied,
    isSilent,
  }))
}
