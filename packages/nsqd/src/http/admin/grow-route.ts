import type { ResponseBody } from '@tsq/admin/responses'
import { ChangeRefused, ResizeFailed } from '@tsq/cluster'
import { HttpError, type Route } from '@tsq/daemon'

import { type AdminHost, paramsOf } from '../params.ts'
import { checkPartitionable, countWarning } from './partitioning.ts'

const params = paramsOf('POST /topic/grow')

/** `POST /topic/grow`: moves all of a topic into partitions. */
export function growRoute(nsqd: AdminHost): Route {
  return {
    method: 'POST',
    path: '/topic/grow',
    handle: async (request): Promise<ResponseBody<'Growth'>> => {
      const topic = params.topic(request)
      const isDryRun = params.dry_run(request)
      const maxPauseMs = params.max_pause(request)
      const count = params.partitions(request)
      checkPartitionable(nsqd, topic)
      const { state, partitions, sources, freeBytes, problems, warnings } = await nsqd
        .replication!.coordinator!.operations.grow(topic, { count, maxPauseMs, isDryRun })
        .catch((error: Error) => Promise.reject(httpErrorOf(error)))
      if (state === 'missing') throw new HttpError(404, 'TOPIC_NOT_FOUND')
      return {
        state,
        partitions,
        logs: sources.map(({ member, messages, bytes, copiedBytes }) => ({
          node: member.address,
          messages,
          bytes,
          copied_bytes: Math.min(copiedBytes, bytes),
        })),
        ...(Number.isFinite(freeBytes) && { free_bytes: Math.max(Math.floor(freeBytes!), 0) }),
        problems: [...problems],
        warnings:
          state === 'done'
            ? countWarning(topic, partitions, count)
            : warnings.map((text) => `${topic}: ${text}`),
      }
    },
  }
}

function httpErrorOf(error: Error): HttpError {
  if (error instanceof ChangeRefused) return new HttpError(400, `INVALID_SETTING ${error.message}`)
  if (error instanceof ResizeFailed)
    return new HttpError(409, 'PARTITIONS_UNCHANGED', {}, error.message)
  return new HttpError(503, 'NOT_REPLICATED', {}, `repeat the request - ${error.message}`)
}
