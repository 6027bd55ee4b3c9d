import { keepPreviousData, queryOptions } from '@tanstack/react-query'

import type { FeedResponse, StatusResponse } from '../../src/demo/api.ts'

const FEED_EVERY_MS = 2_000
const STATUS_INTERVAL_MS = 1_000

async function get<Body>(path: string, signal: AbortSignal): Promise<Body> {
  const response = await fetch(`/api/${path}`, { signal })
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`)
  return (await response.json()) as Body
}

export const statusQuery = queryOptions({
  queryKey: ['status'],
  queryFn: ({ signal }) => get<StatusResponse>('pulse', signal),
  refetchInterval: STATUS_INTERVAL_MS,
})

export function feedQuery(person: string) {
  return queryOptions({
    queryKey: ['feed', person],
    queryFn: ({ signal }) => get<FeedResponse>(`feed/${person}`, signal),
    refetchInterval: FEED_EVERY_MS,
    enabled: person !== '',
    placeholderData: keepPreviousData,
  })
}

export async function sendBurst(): Promise<void> {
  await fetch('/api/rush', { method: 'POST' })
}
