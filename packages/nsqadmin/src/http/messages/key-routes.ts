import type { KeyBacklog } from '@tsq/admin/api'
import type { Route } from '@tsq/daemon'

import { messageOf, orAbsent } from '../../actions/cluster-admin.ts'
import type { Keys } from '../../api.ts'
import { readRoute } from '../api-route.ts'
import type { WriteContext } from '../context.ts'
import { channelIn, topicIn } from '../params.ts'

/** `GET /api/keys`: the keys of a channel that have the largest backlog. */
export function keyRoutes({ admin, gatekeeper }: WriteContext): Route[] {
  return [
    // Keys come from message bodies, which viewers may not see.
    readRoute(gatekeeper, '/api/keys', 'operator', async ({ query }): Promise<Keys> => {
      const result = await orAbsent(
        admin.channelKeys(topicIn(query.get('topic')), channelIn(query.get('channel'))),
      )
      const { keys = [] }: { ok: boolean; keys?: readonly KeyBacklog[] } = result
      return {
        keys: keys.map(({ inFlight, ...rest }) => ({ ...rest, in_flight: inFlight })),
        // Not every node of the topic has the channel.
        message: messageOf({ ...result, absent: [] }),
      }
    }),
  ]
}
