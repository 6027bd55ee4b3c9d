import { type ApiOptions, Api } from './http/api.ts'
import type { Params } from './api/transport.ts'
import {
  compareText,
  httpAddressOf,
  inOrder,
  mergeNodes,
  type NodeInfo,
  ownInfoIn,
} from './node-info.ts'
import { readAs } from './responses/fields.ts'
import { CHANNELS, TOPICS } from './responses/nodes.ts'
import { statsIn, type StatsSnapshot } from './responses/stats/index.ts'
import type { Json } from './shapes.ts'
import { topicStatsIn } from './stats/parse-stats.ts'
import type { TopicStats } from './stats/stats.ts'
import { type Answer, Survey, type SurveyResult, valuesOf } from './survey.ts'
import { SourceError } from './http/upstream-error.ts'

export interface ClusterInfoOptions extends ApiOptions {
  /** `host:port` of every nsqlookupd. */
  readonly lookupds: readonly string[]
  /** `host:port` of every nsqd, for a cluster without nsqlookupd. Ignored if there are lookupds. */
  readonly nsqds?: readonly string[]
  /** The nodes that are known to have a topic for which nsqlookupd does not list them yet. */
  readonly unlistedNodes?: (topic: string) => readonly NodeInfo[]
  /** Unix milliseconds; tests supply their own clock. */
  readonly now?: () => number
}

/** Which statistics are wanted; all by default. */
interface StatsFilter {
  readonly topic?: string
  readonly channel?: string
  /** Whether to include clients; false by default. */
  readonly clients?: boolean
}

/**
 * Queries the nsqlookupds and nsqds of a cluster over HTTP and merges their responses. A server that fails or sends an
 * invalid response is named in a warning. If all fail, an {@link UpstreamError} is thrown.
 *
 * Changes to the cluster are in `api/`.
 */
export class ClusterInfo {
  readonly api: Api
  readonly nsqds: readonly string[]
  readonly #now: () => number
  readonly #unlistedNodes: ClusterInfoOptions['unlistedNodes']
  #lookupds: readonly string[]

  constructor(options: ClusterInfoOptions) {
    this.api = new Api(options)
    this.nsqds = options.nsqds ?? []
    this.#lookupds = options.lookupds
    this.#now = options.now ?? Date.now
    this.#unlistedNodes = options.unlistedNodes
  }

  /** A change takes effect with the next request. */
  get lookupds(): readonly string[] {
    return this.#lookupds
  }

  set lookupds(addresses: readonly string[]) {
    this.#lookupds = addresses
  }

  /** Whether nodes are discovered through nsqlookupd. Otherwise only the configured ones are known. */
  get hasLookupds(): boolean {
    return this.#lookupds.length > 0
  }

  /** The names of all topics, sorted. @throws {UpstreamError} */
  async topics(): Promise<SurveyResult<string[]>> {
    const survey = this.survey()
    const answers = this.hasLookupds
      ? await survey.askLookupds(
          this.#lookupds,
          '/topics',
          {},
          (json) => readAs(TOPICS, json).topics,
        )
      : await survey.stats(this.nsqds, statsParams({}), topicNamesOf)
    return survey.result(this.hasLookupds ? 'nsqlookupd' : 'nsqd', namesOf(answers))
  }

  /** A topic's channels according to nsqlookupd, sorted, including those on no node. @throws {UpstreamError} */
  async channels(topic: string): Promise<SurveyResult<string[]>> {
    const survey = this.survey()
    const answers = await survey.askLookupds(
      this.#lookupds,
      '/channels',
      { topic },
      (json) => readAs(CHANNELS, json).channels,
    )
    return survey.result('nsqlookupd', namesOf(answers))
  }

  /**
   * The nodes that have a topic.
   *
   * @throws {UpstreamError} with `isNotFound` when every nsqlookupd says that there is no such topic.
   */
  async topicNodes(topic: string): Promise<SurveyResult<NodeInfo[]>> {
    if (!this.hasLookupds) return this.#configuredNodes(topic)
    const survey = this.survey()
    const lists = await this.#registered(survey, topic)
    const byAddress = new Map<string, NodeInfo>()
    for (const node of [...lists.flat(), ...(this.#unlistedNodes?.(topic) ?? [])]) {
      const address = httpAddressOf(node)
      if (!byAddress.has(address)) byAddress.set(address, node)
    }
    return survey.result('nsqlookupd', inOrder([...byAddress.values()]))
  }

  /** Every node of the cluster. @throws {UpstreamError} */
  async nodes(): Promise<SurveyResult<NodeInfo[]>> {
    if (!this.hasLookupds) return this.#configuredNodes()
    const survey = this.survey()
    return survey.result('nsqlookupd', mergeNodes(await this.#registered(survey)))
  }

  /**
   * Topic statistics per node, unmerged, in the order of the nodes.
   *
   * @throws {UpstreamError} also when there are no nodes.
   */
  async stats(
    nodes: readonly NodeInfo[],
    filter: StatsFilter = {},
  ): Promise<SurveyResult<TopicStats[]>> {
    const result = await this.queryStats(nodes, filter, (json, node) =>
      topicStatsIn(json, node, this.#now()),
    )
    return { ...result, value: result.value.flat() }
  }

  /**
   * Like `stats`, for callers that need only a part.
   *
   * @param read extracts that part from a node's response; it may throw a `ShapeError`.
   */
  async queryStats<T>(
    nodes: readonly NodeInfo[],
    filter: StatsFilter,
    read: (json: Json, node: NodeInfo) => T,
  ): Promise<SurveyResult<T[]>> {
    const params = statsParams(filter)
    const survey = this.survey()
    const answers = await survey.ask('nsqd', nodes, (node) =>
      this.api.get(httpAddressOf(node), '/stats', params, (json) => read(json, node)),
    )
    return survey.result('nsqd', valuesOf(answers))
  }

  /** Begins a query that is not among the methods above. */
  survey(): Survey {
    return new Survey(this.api)
  }

  /** Drops every connection. */
  close(): void {
    this.api.close()
  }

  /** Without nsqlookupd: the configured nsqds, or those that have a topic, as each describes itself. */
  async #configuredNodes(topic?: string): Promise<SurveyResult<NodeInfo[]>> {
    const survey = this.survey()
    const params = statsParams(topic === undefined ? {} : { topic })
    const answers = await survey.ask('nsqd', this.nsqds, async (address) => {
      const info = (): Promise<NodeInfo> => this.api.get(address, '/info', {}, ownInfoIn)
      const names = (): Promise<string[]> =>
        this.api.get(address, '/stats', params, (json) => topicNamesOf(statsIn(json)))
      if (topic === undefined) return [withTopics(...(await Promise.all([info(), names()])))]
      return (await names()).includes(topic) ? [withTopics(await info(), [topic])] : []
    })
    return survey.result('nsqd', inOrder(valuesOf(answers).flat()))
  }

  /** The nodes that each nsqlookupd lists. Invalid entries count as a failure of that server. */
  async #registered(survey: Survey, topic?: string): Promise<(readonly NodeInfo[])[]> {
    const answers = await survey.registered(this.#lookupds, topic)
    for (const { source, value } of answers.filter((one) => one.value.leftOut > 0)) {
      const url = `http://${source}${topic === undefined ? '/nodes' : '/lookup'}`
      const text = `Get "${url}": ${value.leftOut} invalid nsqd registrations ignored`
      survey.fail('nsqlookupd', new SourceError(text, source, 200))
    }
    return answers.map(({ value }) => value.nodes)
  }
}

function statsParams({ topic, channel, clients = false }: StatsFilter): Params {
  return {
    format: 'json',
    ...(topic === undefined ? {} : { topic }),
    ...(channel === undefined ? {} : { channel }),
    ...(clients ? {} : { include_clients: 'false' }),
  }
}

function withTopics(node: NodeInfo, names: readonly string[]): NodeInfo {
  const topics = names.map((topic) => ({ topic, tombstoned: false }))
  return { ...node, topics: topics.length === 0 ? null : topics }
}

function topicNamesOf({ topics }: StatsSnapshot): string[] {
  return (topics ?? []).map((topic) => topic.topic_name)
}

function namesOf(answers: readonly Answer<readonly string[]>[]): string[] {
  return [...new Set(valuesOf(answers).flat())].toSorted(compareText)
}
