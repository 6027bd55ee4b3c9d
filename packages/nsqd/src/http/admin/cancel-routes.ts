import type { ResponseBody } from '@tsq/admin/responses'
import { HttpError, type Route } from '@tsq/daemon'

import { confirmed } from '../../jobs/confirming.ts'
import { type Cancellation, cancelMessages } from '../../jobs/operations/cancel.ts'
import { adapted, targetOf } from '../jobs/adapting.ts'
import { type AdminHost, paramsOf, topicOf } from '../params.ts'

const params = paramsOf('POST /message/cancel')

/** `/message/cancel`: removes a message from the channels in which it is waiting. */
export function cancelRoutes(nsqd: AdminHost): Route[] {
  /**
   * The cancellations that were answered with 503, and are still not durable. This route has no
   * token, so the next request for the id counts as a repetition, and gets the outcome that the client
   * has not seen.
   */
  const overdue = new Map<string, Promise<Cancellation | undefined>>()
  return [
    adapted({
      method: 'POST',
      path: '/message/cancel',
      handle: async (request): Promise<ResponseBody<'Cancelled'>> => {
        const topic = topicOf(nsqd, params.topic(request))
        const isDryRun = params.dry_run(request)
        const target = targetOf(topic, params.id(request), params.publish_id(request))
        const key = JSON.stringify([topic.name, target])
        const earlier = isDryRun ? undefined : overdue.get(key)
        const work = cancelMessages(nsqd, topic, target, isDryRun).then((own) =>
          own?.cancelled.length ? own : (earlier ?? own),
        )
        const result = await confirmed(nsqd.broker.clock, topic, work).catch((error: unknown) => {
          const forget = (): void => void (overdue.get(key) === work && overdue.delete(key))
          if (!isDryRun) overdue.set(key, work)
          work.then(forget, forget)
          throw error
        })
        if (result === undefined) throw new HttpError(404, 'MESSAGE_NOT_FOUND')
        return { cancelled: result.cancelled, late: result.late }
      },
    }),
  ]
}
