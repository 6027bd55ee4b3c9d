import { type Broker, Switchover } from '@tsq/broker'
import type { Replication } from '@tsq/cluster'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

/** The routes that work on a topic's messages over several turns. */
const ON_MESSAGES =
  /^\/(?:message|dead\/|peek|channel\/(?:messages|counts|keys|seek|empty)|topic\/empty)/
const PUBLISHING = /^\/m?pub/
/** The other routes that change a topic. */
const CHANGING = /^\/(?:pub|mpub|topic\/(?!grow)|channel\/|schedule\/run)/

/**
 * Makes a topic's requests wait while its logs are exchanged for their copies in the shards. A change
 * to a log that has been copied would be lost. A publish also waits while its topic gets a home.
 */
export function awaitSwitchover(
  routes: readonly Route[],
  { replicated: { switchovers } }: Broker,
  replication: Pick<Replication, 'coordinator'>,
): Route[] {
  return routes.map((route) => {
    const isOnMessages = ON_MESSAGES.test(route.path)
    if (!isOnMessages && (route.method === 'GET' || !CHANGING.test(route.path))) return route
    const isPublish = PUBLISHING.test(route.path)
    // A publish opens its topic before it stores anything, so it can run again.
    const publish: Route['handle'] = (request) => {
      const again = async (failure: unknown): Promise<Awaited<ReturnType<Route['handle']>>> => {
        if (!(failure instanceof Switchover)) throw failure
        await failure.ended
        return handle(request)
      }
      try {
        const response = route.handle(request)
        return response instanceof Promise ? response.catch(again) : response
      } catch (error) {
        if (error instanceof Switchover) return again(error)
        throw error
      }
    }
    const handle: Route['handle'] = (request) => {
      const refusal = switchovers.size === 0 ? undefined : switchovers.get(topicOf(request))
      if (refusal instanceof Switchover) return refusal.ended.then(() => handle(request))
      if (refusal !== undefined) throw new HttpError(503, 'NOT_REPLICATED', {}, refusal.message)
      if (isPublish) return publish(request)
      if (!isOnMessages || replication.coordinator === undefined) return route.handle(request)
      return replication.coordinator.conversions.track(topicOf(request), () =>
        route.handle(request),
      )
    }
    return { ...route, handle }
  })
}

function topicOf({ query }: HttpRequest): string {
  return query.get('topic') ?? ''
}
