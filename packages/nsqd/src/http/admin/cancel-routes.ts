import type { ResponseBody } from '@tsq/admin/responses'
import { cancelMessage, type Topic } from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'

import { checkNotMoving, messageIdsOf } from '../jobs/message-ids.ts'
import { type AdminHost, paramsOf, topicOf } from '../params.ts'
import { saveErrorOf, withSaveTimeout } from './save-timeout.ts'

const params = paramsOf('POST /message/cancel')

type Outcome = ResponseBody<'Cancelled'> | undefined

/** `/message/cancel`: removes a message from the channels in which it is waiting. */
export function cancelRoutes(nsqd: AdminHost): Route[] {
  /**
   * The cancellations that were answered with `NOT_SAVED`, until they are saved. Their messages are
   * gone from memory but would return after a restart, so a repeated request waits for the same
   * save. There is at most one for each id of a cancelled message.
   */
  const unsaved = new Map<string, Promise<Outcome>>()
  return [
    {
      method: 'POST',
      path: '/message/cancel',
      handle: async (request): Promise<ResponseBody<'Cancelled'>> => {
        const topic = topicOf(nsqd, params.topic(request))
        const isDryRun = params.dry_run(request)
        const [id, publishId] = [params.id(request), params.publish_id(request)]
        const key = JSON.stringify([topic.name, id, publishId])
        const earlier = isDryRun ? undefined : unsaved.get(key)
        const ids = messageIdsOf(topic, id, publishId)
        if (!isDryRun) checkNotMoving(nsqd, topic, ids)
        const work = cancelAll(topic, ids, isDryRun).then((own) =>
          earlier === undefined || own?.cancelled.length ? own : earlier,
        )
        const failure = (): Error | undefined =>
          saveErrorOf(topic, (saver) => saver.unsaved.values().next().value)
        const outcome = await withSaveTimeout(nsqd, work, failure).catch((error: unknown) => {
          if (earlier === undefined) {
            const forget = (): void => void unsaved.delete(key)
            unsaved.set(key, work)
            work.then(forget, forget)
          }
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
