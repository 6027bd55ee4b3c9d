import { keepPreviousData, queryOptions } from '@tanstack/react-query'

import type { FeedResponse, PulseResponse } from '../../src/demo/api.ts'

const FEED_EVERY_MS = 2_000
const PULSE_EVERY_MS = 1_000

async function get<Body>(path: string, signal: AbortSignal): Promise<Body> {
  const response = await fetch(`/api/${path}`, { signal })
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`)
  return (await response.json()) as Body
}

export const pulseQuery = queryOptions({
  queryKey: ['pulse'],
  queryFn: ({ signal }) => get<PulseResponse>('pulse', signal),
  refetchInterval: PULSE_EVERY_MS,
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
