// Query definitions. Those marked `live` are refetched on every refresh.

import { queryOptions } from '@tanstack/react-query'

import type {
  AuditLog,
  DeadChoice,
  DeadLetters,
  Features,
  History,
  MessageState,
  NodeSummaries,
  Overview,
  PeekResult,
  Session,
  Settings,
  Start,
  TopicDetail,
  TopicSummaries,
} from '../../../src/api.ts'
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

const live = { meta: { live: true } }

export const sessionQuery = queryOptions({
  queryKey: ['session'],
  queryFn: async () => {
    const session = await get<Session>('/session')
    setCsrfToken(session.csrf_token)
    return session
  },
  staleTime: Infinity,
})

export const overviewQuery = queryOptions({
  queryKey: ['overview'],
  queryFn: () => get<Overview>('/overview'),
  ...live,
})

export const topicsQuery = queryOptions({
  queryKey: ['topics'],
  queryFn: () => get<TopicSummaries>('/summary/topics'),
  ...live,
})

export function topicQuery(topic: string) {
  return queryOptions({
    queryKey: ['topic', topic],
    queryFn: () => get<TopicResponse>(topicPath(topic)),
    ...live,
  })
}

export function topicDetailQuery(topic: string) {
  return queryOptions({
    queryKey: ['topic-detail', topic],
    queryFn: () => get<TopicDetail>(`/summary${topicPath(topic)}`),
    ...live,
  })
}

export function channelQuery(topic: string, channel: string) {
  return queryOptions({
    queryKey: ['channel', topic, channel],
    queryFn: () => get<ChannelResponse>(channelPath(topic, channel)),
    ...live,
  })
}

/** Fetched once per visit, because it changes only with nsqd's version. */
export function featuresQuery(topic: string) {
  return queryOptions({
    queryKey: ['features', topic],
    queryFn: () => get<Features>('/features', { topic }),
    staleTime: Infinity,
  })
}

export function settingsQuery({ topic, channel }: Queue) {
  return queryOptions({
    queryKey: ['settings', topic, channel],
    queryFn: () => get<Settings>('/settings', { topic, channel }),
    ...live,
  })
}

/** The dead letters that match a filter. */
export function deadQuery(topic: string, channel: string, choice: DeadChoice = {}) {
  return queryOptions({
    queryKey: ['dead', topic, channel, choice],
    queryFn: () => get<DeadLetters>('/dead', { topic, channel, ...choice }),
    // A filter makes nsqd scan all dead letters, which is too expensive to repeat every few seconds.
    ...(Object.keys(choice).length === 0 ? live : {}),
  })
}

/** Previews the backlog of an existing or new channel at a position. */
export function startQuery({ topic, channel }: Queue, at: string) {
  return queryOptions({
    queryKey: ['start', topic, channel, at],
    queryFn: () => get<Start>('/start', { topic, channel, at }),
    ...live,
  })
}

export const nodesQuery = queryOptions({
  queryKey: ['nodes'],
  queryFn: () => get<NodesResponse>('/nodes'),
  ...live,
})

export const nodeSummariesQuery = queryOptions({
  queryKey: ['node-summaries'],
  queryFn: () => get<NodeSummaries>('/summary/nodes'),
  ...live,
})

export function nodeQuery(node: string) {
  return queryOptions({
    queryKey: ['node', node],
    queryFn: () => get<NodeResponse>(nodePath(node)),
    ...live,
  })
}

export const inactiveQuery = queryOptions({
  queryKey: ['inactive'],
  queryFn: () => get<InactiveResponse>('/topics', { inactive: 'true' }),
  ...live,
})

export const auditQuery = queryOptions({
  queryKey: ['audit'],
  queryFn: () => get<AuditLog>('/audit'),
  ...live,
})

export type HistoryRange = '1h' | '24h'

/** The subject of a history; the whole cluster if empty. */
export interface HistoryOf {
  readonly topic?: string
  readonly channel?: string
  readonly node?: string
}

export function historyQuery(of: HistoryOf, range: HistoryRange) {
  return queryOptions({
    queryKey: ['history', of, range],
    queryFn: () => get<History>('/history', { range, ...of }),
    ...live,
  })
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
