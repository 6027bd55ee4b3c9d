// Query definitions. Those marked `live` are refetched on every refresh.

import { type QueryFilters, queryOptions } from '@tanstack/react-query'

import type {
  Absences,
  AuditLog,
  DeadChoice,
  DeadLetters,
  Features,
  History,
  Keys,
  MessageState,
  NodeSummaries,
  Overview,
  PeekResult,
  Schedules,
  SessionResponse,
  Settings,
  Start,
  TopicDetail,
  TopicSummaries,
} from '../../../src/api.ts'
import type {
  ChildPage,
  CurrentCounts,
  DeadGroupList,
  FoundJob,
  JobAddress,
  JobPage,
  JobState,
  QueueSchedules,
  QueueSummaries,
} from '../../../src/queue-api.ts'
import { channelPath, nodePath, topicPath } from '../lib/routes.ts'
import type { Queue } from './actions.ts'
import { get, setCsrfToken } from './client.ts'
import type {
  ChannelResponse,
  InactiveResponse,
  NodeResponse,
  NodesResponse,
  TopicResponse,
} from './responses.ts'

const SESSION_CHECK_MS = 5_000
const NEW_TOPIC_CHECK_MS = 3_000

const live = { meta: { live: true } }

/** For a query that makes nsqd read all of a channel's messages, which is too expensive for every refresh. */
const scanning = { meta: { minAgeMs: 15_000 } }

function liveQuery<Data>(queryKey: readonly unknown[], ...request: Parameters<typeof get>) {
  return queryOptions({ queryKey, queryFn: () => get<Data>(...request), ...live })
}

/** Matches the live queries, those that scan and are old enough, and those whose key starts with one of `kinds`. */
export function liveQueries(...kinds: readonly unknown[]): QueryFilters {
  return {
    predicate: ({ meta, queryKey, state }) =>
      meta?.['live'] === true ||
      kinds.includes(queryKey[0]) ||
      Date.now() - Math.max(state.dataUpdatedAt, state.errorUpdatedAt) >=
        Number(meta?.['minAgeMs']),
  }
}

export const sessionQuery = queryOptions({
  queryKey: ['session'],
  queryFn: async () => {
    const session = await get<SessionResponse>('/session')
    setCsrfToken(session.csrf_token)
    return session
  },
  // A login can expire, or change in another tab or at a proxy, without any request being refused.
  staleTime: 0,
  refetchOnWindowFocus: true,
  refetchInterval: ({ state }) => (state.data?.mode === 'open' ? false : SESSION_CHECK_MS),
})

export const overviewQuery = liveQuery<Overview>(['overview'], '/overview')

export const absencesQuery = liveQuery<Absences>(['absences'], '/summary/absent')

export const schedulesQuery = liveQuery<Schedules>(['schedules'], '/schedules')

export const topicsQuery = liveQuery<TopicSummaries>(['topics'], '/summary/topics')

export function topicQuery(topic: string) {
  return liveQuery<TopicResponse>(['topic', topic], topicPath(topic))
}

export function topicDetailQuery(topic: string) {
  return liveQuery<TopicDetail>(['topic-detail', topic], `/summary${topicPath(topic)}`)
}

export function channelQuery(topic: string, channel: string) {
  return liveQuery<ChannelResponse>(['channel', topic, channel], channelPath(topic, channel))
}

/** Fetched once per visit, because it changes only with nsqd's version, unless no node has the topic yet. */
export function featuresQuery(topic: string) {
  return queryOptions({
    queryKey: ['features', topic],
    queryFn: () => get<Features>('/features', { topic }),
    staleTime: Infinity,
    refetchInterval: ({ state }) => (state.data?.nodes.length ? false : NEW_TOPIC_CHECK_MS),
  })
}

export function settingsQuery({ topic, channel }: Queue) {
  return liveQuery<Settings>(['settings', topic, channel], '/settings', { topic, channel })
}

export function keysQuery(topic: string, channel: string) {
  return liveQuery<Keys>(['keys', topic, channel], '/keys', { topic, channel })
}

/** The dead letters that match a filter. */
export function deadQuery(topic: string, channel: string, choice: DeadChoice = {}) {
  return queryOptions({
    queryKey: ['dead', topic, channel, choice],
    queryFn: () => get<DeadLetters>('/dead', { topic, channel, ...choice }),
    ...(Object.keys(choice).length === 0 ? live : scanning),
  })
}

export const queuesQuery = liveQuery<QueueSummaries>(['queues'], '/summary/queues')

export function countsQuery(topic: string, channel: string) {
  return queryOptions({
    ...liveQuery<CurrentCounts>(['counts', topic, channel], '/counts', { topic, channel }),
    staleTime: 0,
  })
}

export function deadGroupsQuery(topic: string, channel: string) {
  return queryOptions({
    queryKey: ['dead-groups', topic, channel],
    queryFn: () => get<DeadGroupList>('/dead/groups', { topic, channel }),
    ...scanning,
  })
}

/** The jobs that a list shows. An empty text matches all. */
export interface JobSelection extends Required<Queue> {
  readonly state: JobState | 'pending' | 'all'
  /** An id, a value or a filter. */
  readonly search: string
  /** The error of a group of dead jobs. */
  readonly error: string
}

export function jobsQuery(of: JobSelection, after: string | undefined) {
  return queryOptions({
    queryKey: ['jobs', of, after],
    queryFn: () => get<JobPage>('/messages', { ...of, after }),
    staleTime: 0,
    gcTime: 0,
    ...(of.search === '' && of.error === '' ? live : scanning),
  })
}

/** @param parent with its message id. */
export function childrenQuery(parent: JobAddress, after: string | undefined) {
  return liveQuery<ChildPage>(['children', parent, after], '/children', { ...parent, after })
}

export function queueSchedulesQuery(topic: string, prefix: string, after: string | undefined) {
  const params = { topic, prefix, after }
  return liveQuery<QueueSchedules>(['queue-schedules', params], '/queue-schedules', params)
}

export function jobQuery(address: JobAddress) {
  return queryOptions({
    ...liveQuery<FoundJob>(['job', address], '/job', { ...address }),
    gcTime: 0,
  })
}

/** Previews the backlog of an existing or new channel at a position. */
export function startQuery({ topic, channel }: Queue, at: string) {
  return liveQuery<Start>(['start', topic, channel, at], '/start', { topic, channel, at })
}

export const nodesQuery = liveQuery<NodesResponse>(['nodes'], '/nodes')

export const nodeSummariesQuery = liveQuery<NodeSummaries>(['node-summaries'], '/summary/nodes')

export function nodeQuery(node: string) {
  return liveQuery<NodeResponse>(['node', node], nodePath(node))
}

export const inactiveQuery = liveQuery<InactiveResponse>(['inactive'], '/topics', {
  inactive: 'true',
})

export const auditQuery = liveQuery<AuditLog>(['audit'], '/audit')

export type HistoryRange = '1h' | '24h'

/** The subject of a history; the whole cluster if empty. */
export interface HistoryOf {
  readonly topic?: string
  readonly channel?: string
  readonly node?: string
}

export function historyQuery(of: HistoryOf, range: HistoryRange) {
  return liveQuery<History>(['history', of, range], '/history', { range, ...of })
}

export interface PeekOf {
  readonly topic: string
  readonly channel?: string | undefined
  readonly node?: string | undefined
  readonly state: MessageState
  readonly limit: number
}

export function peekQuery({ limit, ...of }: PeekOf) {
  return queryOptions({
    queryKey: ['peek', of, limit],
    queryFn: () => get<PeekResult>('/peek', { ...of, limit: String(limit) }),
    gcTime: 60_000,
  })
}
