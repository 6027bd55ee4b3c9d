// Asks every node of a cluster once, for `tsq status`.

import { advertisedPortFindings } from './advertised-ports.ts'
import type { Servers } from './api/arguments.ts'
import { absentPeers, AWAITED_MS, missedNodes, withoutDrained } from './api/missed-nodes.ts'
import { summaryOf, totalsOf } from './api/operations/stats.ts'
import type { NodeFailure, TopicSummary } from './api/types.ts'
import { duplicateSchedules } from './duplicate-schedules.ts'
import { withServerNames } from './findings/faults/server-names.ts'
import { finding, type Finding, listed, notChecked } from './findings/finding.ts'
import { loggedBy, loggedFindings } from './findings/flow/logged.ts'
import { clusterFindings } from './findings/index.ts'
import { registrationFindings } from './findings/registrations.ts'
import { missingServers } from './findings/replication.ts'
import { type NodeReport, reportOf } from './findings/report.ts'
import { Api, type ApiOptions } from './http/api.ts'
import type { SourceError } from './http/upstream-error.ts'
import { localClusterToInspect } from './local-cluster.ts'
import { lookupdTraces } from './lookupd-traces.ts'
import { httpAddressOf } from './node-info.ts'
import { refuseOlderNodes } from './oldest-release.ts'
import { otherNodes } from './other-nodes.ts'
import { withoutHosts } from './replaced-hosts.ts'
import { readAs } from './responses/fields.ts'
import { DIAGNOSIS } from './responses/stats/diagnosis.ts'
import { Survey } from './survey.ts'

const REQUEST_TIMEOUT_MS = 5_000
/** A node that finds a fault repeats its tests. */
const DIAGNOSIS_TIMEOUT_MS = 15_000
const STATS_PARAMS = { format: 'json', include_clients: 'false' }

export interface StatusOptions extends Pick<ApiOptions, 'tls'> {
  /** Undefined for the cluster of this machine. */
  readonly servers: Servers | undefined
  /** Whether to ask the replicated nodes that the given nsqds know, too. Implied with nsqlookupd. */
  readonly isWholeCluster: boolean
  readonly nsqdSecret: string
  /** After how long a topic without a channel is an error. By default never. */
  readonly maxUnconsumedMs?: number
  /** The hosts of machines that have been replaced at another address. Links to them are not judged. */
  readonly replacedHosts?: readonly string[]
}

export interface ClusterStatus {
  readonly lookupds: readonly string[]
  /** The nodes that responded, sorted by address. */
  readonly nodes: readonly NodeReport[]
  readonly unreachable: readonly NodeFailure[]
  /** Nodes that were not asked, because they are known to be stopped or down. */
  readonly absent: readonly string[]
  /** Nodes that have left discovery, and were not forgotten. */
  readonly departed: readonly string[]
  readonly topics: readonly TopicSummary[]
  readonly findings: readonly Finding[]
}

/**
 * A server that does not respond is a finding.
 *
 * @throws {AdminError} `NO_CLUSTER` if none is given and this machine has none, `NOT_SUPPORTED` if a node is too old.
 */
export async function clusterStatus(options: StatusOptions): Promise<ClusterStatus> {
  const {
    servers,
    isWholeCluster,
    maxUnconsumedMs = Infinity,
    replacedHosts = [],
    ...login
  } = options
  const common = { ...login, lookupds: servers?.lookupds, quotesErrors: true }
  const api = new Api({ ...common, requestTimeoutMs: REQUEST_TIMEOUT_MS })
  const patientApi = new Api({ ...common, requestTimeoutMs: DIAGNOSIS_TIMEOUT_MS })
  try {
    const { lookupds, nsqds } = servers ?? (await localClusterToInspect(api))
    const survey = new Survey(api)
    const [lists, traces] = await Promise.all([
      survey.registered(lookupds),
      lookupdTraces(api, lookupds),
    ])
    const isListComplete = survey.failed.length === 0
    const found = lists.flatMap(({ value }) => value.nodes.map(httpAddressOf))
    const registered = [...new Set([...found, ...traces.connected])]
    const { others, unlisted } =
      lookupds.length > 0
        ? await otherNodes(api, registered, nsqds)
        : { others: [...new Set(nsqds)], unlisted: [] }
    const reports = new Reports(survey, patientApi, [...traces.departed.keys()], replacedHosts)
    await reports.ask([...registered, ...others])
    if (isWholeCluster || servers === undefined || lookupds.length > 0)
      await reports.askPeers(new Survey(api))
    await reports.diagnosed()
    await refuseOlderNodes(api, reports.responding)
    const status = reports.result(lookupds, traces.topics, maxUnconsumedMs)
    const named = new Set([
      ...registered,
      ...others,
      ...status.absent,
      ...status.nodes.map(({ address }) => address),
      ...status.unreachable.map(({ node }) => node),
    ])
    const isReplicated = status.nodes.some(({ replication }) => replication !== undefined)
    const departed = new Map([...traces.departed].filter(([node]) => !named.has(node)))
    const findings = [
      ...status.findings,
      ...(isListComplete && unlisted.length > 0 ? [unlistedFinding(unlisted)] : []),
      ...registrationFindings(
        status.nodes,
        lists.map(({ source, value }) => ({ lookupd: source, nodes: value.nodes })),
        departed,
      ),
      ...(lookupds.length === 0 && !isReplicated
        ? unaskedMemberFindings(status.nodes, others.length)
        : []),
      ...(await duplicateSchedules(api, status.nodes)),
      ...(await advertisedPortFindings(
        status.nodes,
        lists.flatMap(({ value }) => value.nodes),
        REQUEST_TIMEOUT_MS,
      )),
    ]
    findings.push(...loggedFindings([...loggedBy(status.nodes), ...traces.logged], findings))
    return { ...status, departed: [...departed.keys()], findings }
  } finally {
    api.close()
    patientApi.close()
  }
}

function unlistedFinding(addresses: readonly string[]): Finding {
  return finding('NOT_REGISTERED', {
    cause: `nsqlookupd does not list ${listed(addresses)}, so consumers that use it do not find the messages there.`,
    advice: 'register',
  })
}

function unaskedMemberFindings(nodes: readonly NodeReport[], askedCount: number): Finding[] {
  if (nodes.every(({ gossip }) => (gossip?.member_count ?? 0) <= askedCount)) return []
  return [
    notChecked(
      'the other members of the gossip cluster',
      'Only --lookupd-http-address finds them.',
    ),
  ]
}

interface Known {
  report: NodeReport
  readonly topics: TopicSummary[]
  /** When its statistics and its diagnosis arrived. */
  readonly statsAtMs: number
  diagnosisAtMs: number
}

/** A node gives ages as of its response, and the report may have waited many seconds for other nodes since. */
function aged({ report, statsAtMs, diagnosisAtMs }: Known, nowMs: number): NodeReport {
  if (report.replication === undefined) return report
  const { nats, diagnosis } = report.replication
  const since = (atMs: number): number => Math.round(nowMs - atMs)
  const replication = {
    ...report.replication,
    ...(nats &&
      nats.streams_age_ms !== null && {
        nats: { ...nats, streams_age_ms: nats.streams_age_ms + since(statsAtMs) },
      }),
    ...(diagnosis && {
      diagnosis: { ...diagnosis, age_ms: diagnosis.age_ms + since(diagnosisAtMs) },
    }),
  }
  return { ...report, replication }
}

/** What the nodes that have been asked so far report of themselves and of others. */
class Reports {
  /** The addresses at which a node has responded. */
  readonly responding: string[] = []
  readonly #survey: Survey
  readonly #nodes = new Map<string, Known>()

  readonly #patientApi: Api
  readonly #diagnoses: Promise<void>[] = []
  readonly #undiagnosed = new Map<string, string>()
  readonly #departed: readonly string[]
  readonly #replacedHosts: readonly string[]

  /** @param departed the nodes that discovery knows to have left. */
  constructor(
    survey: Survey,
    patientApi: Api,
    departed: readonly string[],
    replacedHosts: readonly string[],
  ) {
    this.#replacedHosts = replacedHosts
    this.#departed = departed
    this.#survey = survey
    this.#patientApi = patientApi
  }

  async ask(addresses: readonly string[], survey = this.#survey): Promise<void> {
    await survey.stats(addresses, STATS_PARAMS, (stats, address, times) => {
      // A replicated node is named by the address that the other nodes use for it.
      const report = reportOf(stats.replication?.address || address, stats, times)
      const topics = (stats.topics ?? []).map(summaryOf)
      const atMs = performance.now()
      this.responding.push(address)
      this.#nodes.set(report.address, { report, topics, statsAtMs: atMs, diagnosisAtMs: atMs })
      if (stats.replication !== undefined) this.#diagnoses.push(this.#diagnose(address, report))
    })
  }

  /**
   * Also asks the nodes that are reported as down, since that may be the view of one that is cut off.
   *
   * @param quiet takes their failures, which other findings report.
   */
  async askPeers(quiet: Survey): Promise<void> {
    const isReplicated = this.#reports.some(({ replication }) => replication !== undefined)
    await Promise.all([
      this.ask(this.unaskedPeers),
      this.ask(isReplicated ? this.#absent : [], quiet),
    ])
  }

  async #diagnose(address: string, report: NodeReport): Promise<void> {
    try {
      const diagnosis = await this.#patientApi.get(address, '/diagnosis', {}, (json) =>
        readAs(DIAGNOSIS, json),
      )
      const known = this.#nodes.get(report.address)!
      known.report = { ...report, replication: { ...report.replication!, diagnosis } }
      known.diagnosisAtMs = performance.now()
    } catch (error) {
      this.#undiagnosed.set(report.address, (error as SourceError).message)
    }
  }

  async diagnosed(): Promise<void> {
    await Promise.all(this.#diagnoses)
    const nowMs = performance.now()
    for (const known of this.#nodes.values()) known.report = aged(known, nowMs)
  }

  get #reports(): NodeReport[] {
    return [...this.#nodes.keys()]
      .toSorted()
      .map((address) => withoutHosts(this.#nodes.get(address)!.report, this.#replacedHosts))
  }

  /** The nodes that other findings report as stopped or down. */
  get #absent(): string[] {
    const named = this.#reports.flatMap(({ replication, gossip }) => {
      const { silent = [], adopted = [] } = replication ? withoutDrained(replication) : {}
      return [
        ...silent.filter(({ why }) => why !== 'damaged').map(({ from }) => from),
        ...adopted.filter(({ state }) => state !== 'settled').map(({ from }) => from),
        ...(gossip?.absent.filter(({ state }) => state === 'dead').map(({ node }) => node) ?? []),
      ]
    })
    const ages = absentPeers(this.#reports.map(({ replication }) => replication))
    const awaited = ages.keys().filter((node) => ages.get(node)! < AWAITED_MS)
    return [...new Set([...named, ...awaited, ...this.#longAbsent])]
      .filter((node) => !this.#isAsked(node))
      .toSorted()
  }

  /**
   * Nodes that only the other nodes remember, as after a restart of discovery. Such a node may have been
   * retired, so it counts only while a NATS server is missing too.
   */
  get #longAbsent(): string[] {
    if (missingServers(this.#reports).length === 0) return []
    const snapshots = this.#reports.map(({ replication }) => replication)
    const known = new Set([...this.#departed, ...missedNodes(snapshots).map(({ node }) => node)])
    const taken = snapshots.flatMap((snapshot) =>
      snapshot ? withoutDrained(snapshot).adopted : [],
    )
    return [...absentPeers(snapshots).keys(), ...taken.map(({ from }) => from)].filter(
      (node) => !known.has(node),
    )
  }

  #isAsked(address: string): boolean {
    return this.#nodes.has(address) || this.#survey.failed.some(({ node }) => node === address)
  }

  /** The nodes that the others know, and have not missed yet. nsqlookupd forgets a node as soon as it stops. */
  get unaskedPeers(): string[] {
    const absent = this.#absent
    return missedNodes(this.#reports.map(({ replication }) => replication))
      .map(({ node }) => node)
      .filter((node) => !this.#isAsked(node) && !absent.includes(node))
  }

  /** @param registered the topics that nsqlookupd knows. */
  result(
    lookupds: readonly string[],
    registered: readonly string[],
    maxUnconsumedMs: number,
  ): Omit<ClusterStatus, 'departed'> {
    const nodes = withServerNames(this.#reports)
    const unreachable = this.#survey.failed
    const topics = totalsOf([...this.#nodes.values()].flatMap((node) => node.topics))
    const findings = clusterFindings(
      nodes,
      unreachable.map(({ message, ...failure }) => ({ ...failure, error: message })),
      topics,
      maxUnconsumedMs,
    )
    if (nodes.length === 0 && unreachable.length === 0) {
      const cause = 'No nsqd is registered with nsqlookupd.'
      findings.unshift(finding('NO_NODES', { cause, advice: 'start' }))
    }
    for (const [why, group] of Map.groupBy([...this.#undiagnosed], ([, reason]) => reason)) {
      findings.push(
        notChecked(`the links of ${listed(group.map(([node]) => node).toSorted())}`, why),
      )
    }
    const { unaskedPeers } = this
    if (unaskedPeers.length > 0) {
      const cause = `The cluster also has ${listed(unaskedPeers)}, which this report does not cover.`
      findings.push(finding('NOT_ASKED', { cause, advice: 'ask', unchecked: listed(unaskedPeers) }))
    }
    const homeless = registered.filter((name) => !nodes.some((node) => node.topics.has(name)))
    // A node does not list its replicated topics until it has opened them.
    const listsAll = nodes.every(({ replication }) => replication?.state !== 'connecting')
    if (homeless.length > 0 && nodes.length > 0 && unreachable.length === 0 && listsAll) {
      const cause = `nsqlookupd knows the topic ${listed(homeless)}, which no running nsqd has. A node that has stopped may hold its messages.`
      findings.push(
        finding('TOPIC_WITHOUT_NODE', {
          cause,
          advice: 'start',
          unchecked: `the topic ${listed(homeless)}`,
        }),
      )
    }
    return { lookupds, nodes, unreachable, absent: this.#absent, topics, findings }
  }
}
