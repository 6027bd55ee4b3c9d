import type { Replication } from '@tsq/cluster'
import { HttpError, type Route } from '@tsq/daemon'

import { isConfirmedByShards } from '../admin/cluster-changes.ts'

/** Path prefixes of the routes that change topics, channels or single messages. */
const MUTATING_PATHS = ['/topic/', '/channel/', '/dead/', '/message/']

/**
 * With `--replicate-to`, delays the response to a change of a replicated topic until the change is in the replica stream.
 * Otherwise an operator could empty a channel, lose the machine, and see the messages again.
 */
export function awaitReplication(
  routes: readonly Route[],
  replication: Pick<Replication, 'isReplicated' | 'adoptedWith' | 'shardsWith' | 'written'>,
): Route[] {
  return routes.map((route) => {
    if (route.method === 'GET' || !MUTATING_PATHS.some((path) => route.path.startsWith(path)))
      return route
    return {
      ...route,
      handle: async (request) => {
        const topic = request.query.get('topic') ?? ''
        // Looked up first, because the handler may delete the topic.
        const adopted = replication.adoptedWith(topic)
        const before = replication.shardsWith(topic)
        const response = await route.handle(request)
        if (!replication.isReplicated(topic)) return response
        // Shards come and go while a request runs. Their current leaders have confirmed a change to the catalog.
        const shards = isConfirmedByShards(request)
          ? []
          : new Set([...before, ...replication.shardsWith(topic)])
        // The change is in effect locally either way, and is replicated once the stream is writable.
        if (!(await replication.written([...adopted, ...shards])))
          throw new HttpError(503, 'NOT_REPLICATED')
        return response
      },
    }
  })
}
