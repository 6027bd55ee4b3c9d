import type { ResponseBody } from '@tsq/admin/responses'
import { type Channel, type Clock, largestKeys } from '@tsq/broker'
import type { Route } from '@tsq/daemon'

import { type AdminHost, channelOf, paramsOf, topicOf } from '../params.ts'

const POLL_MS = 10
/** After this long, the response covers the part of the backlog that has been indexed. */
const MAX_WAIT_MS = 1_000

/** `GET /channel/keys`: the keys with the largest backlog. */
export function keyRoutes(nsqd: AdminHost): Route[] {
  const params = paramsOf('GET /channel/keys')
  return [
    {
      method: 'GET',
      path: '/channel/keys',
      handle: async (request): Promise<ResponseBody<'Keys'>> => {
        const topicName = params.topic(request)
        const channelName = params.channel(request)
        const limit = params.limit(request)
        const channel = channelOf(topicOf(nsqd, topicName), channelName)
        await indexBacklog(channel, nsqd.broker.clock)
        const keys = await nsqd.slicer.run(largestKeys(channel, limit))
        return {
          keys: keys.map(({ key, waiting, inFlight }) => ({ key, waiting, in_flight: inFlight })),
        }
      },
    },
  ]
}

/** An ordered channel with many keys indexes its backlog only on demand. */
async function indexBacklog(own: Channel, clock: Clock): Promise<void> {
  const schedulers = own.logs.flatMap((one) => one.scheduler ?? [])
  const behind = schedulers.filter(({ isCaughtUp }) => !isCaughtUp)
  for (const scheduler of behind) scheduler.indexBacklog()
  for (let ms = 0; ms < MAX_WAIT_MS; ms += POLL_MS) {
    if (behind.every(({ isCaughtUp, lookahead }) => isCaughtUp || !lookahead.isRequested)) return
    await new Promise<void>((resolve) => void clock.after(POLL_MS, resolve))
  }
}
