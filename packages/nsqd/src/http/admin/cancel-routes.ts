import type { ResponseBody } from '@tsq/admin/responses'
import { cancelMessage, type Topic } from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'

import { checkNotMoving, messageIdsOf } from '../jobs/message-ids.ts'
import { type AdminHost, paramsOf, topicOf } from '../params.ts'
import { withConfirmationTimeout } from './save-timeout.ts'

const params = paramsOf('POST /message/cancel')

type Outcome = ResponseBody<'Cancelled'> | undefined

interface Unconfirmed {
  readonly work: Promise<Outcome>
  /**
   * Whether the request was answered with 503. A repeated request then gets this cancellation's
   * outcome, which the client has not seen.
   */
  isOverdue: boolean
}

/** `/message/cancel`: removes a message from the channels in which it is waiting. */
export function cancelRoutes(nsqd: AdminHost): Route[] {
  /**
   * The cancellations that are not durable yet, at most one for each id. Their messages are gone
   * from memory, but would return after a failure. So a repeated request must not answer at once,
   * and waits for the same confirmation.
   */
  const unconfirmed = new Map<string, Unconfirmed>()
  return [
    {
      method: 'POST',
      path: '/message/cancel',
      handle: async (request): Promise<ResponseBody<'Cancelled'>> => {
        const topic = topicOf(nsqd, params.topic(request))
        const isDryRun = params.dry_run(request)
        const [id, publishId] = [params.id(request), params.publish_id(request)]
        const key = JSON.stringify([topic.name, id, publishId])
        const earlier = isDryRun ? undefined : unconfirmed.get(key)
        const ids = messageIdsOf(topic, id, publishId)
        if (!isDryRun) checkNotMoving(nsqd, topic, ids)
        const work = cancelAll(topic, ids, isDryRun).then(async (own) => {
          if (earlier === undefined || own?.cancelled.length) return own
          const first = await earlier.work
          return earlier.isOverdue ? first : own
        })
        const pending = { work, isOverdue: false }
        // A repeated request replaces the entry only if it has found a new message with the same
        // publish id.
        if (!isDryRun && (earlier === undefined || (publishId !== undefined && ids.length > 0))) {
          const forget = (): void =>
            void (unconfirmed.get(key) === pending && unconfirmed.delete(key))
          unconfirmed.set(key, pending)
          work.then(forget, forget)
        }
        const outcome = await withConfirmationTimeout(nsqd, topic, work).catch((error: unknown) => {
          pending.isOverdue = true
          throw error
        })
        if (outcome === undefined) throw new HttpError(404, 'MESSAGE_NOT_FOUND')
        return outcome
      },
    },
  ]
}

async function cancelAll(topic: Topic, ids: string[], isDryRun: boolean): Promise<Outcome> {
  const all = await Promise.all(ids.map((id) => cancelMessage(topic, id, isDryRun)))
  const outcomes = all.filter((one) => one !== undefined)
  if (outcomes.length === 0) return undefined
  return {
    cancelled: outcomes.flatMap(({ cancelled }) => cancelled),
    late: outcomes.flatMap(({ late }) => late),
  }
}
