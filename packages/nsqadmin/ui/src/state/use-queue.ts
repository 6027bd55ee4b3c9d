import { useQuery } from '@tanstack/react-query'

import type { QueueRow } from '../../../src/queue-api.ts'
import { queuesQuery } from '../api/queries.ts'

/** The queue that a channel is; undefined for a plain channel, and until `isLoaded`. */
export function useQueue(of: Pick<QueueRow, 'topic' | 'channel'> | undefined): {
  readonly queue: QueueRow | undefined
  readonly isLoaded: boolean
} {
  const { data, isFetched } = useQuery({ ...queuesQuery, enabled: of !== undefined })
  const queue = data?.queues.find((one) => one.topic === of?.topic && one.channel === of.channel)
  return { queue, isLoaded: isFetched }
}
