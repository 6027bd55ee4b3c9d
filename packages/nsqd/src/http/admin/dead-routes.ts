import type { ResponseBody } from '@tsq/admin/responses'
import {
  countUnstored,
  deadTopicName,
  type DeadLetterSelector,
  DeadLetterQueue,
  KEPT,
  PublishFailure,
  recordsOf,
  returnFailed,
  type RunSteps,
  type Taken,
  type Topic,
} from '@tsq/broker'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import type { ChannelName } from '@tsq/protocol'
import { isFull } from '@tsq/protocol/system-errors'

import { saveErrorOf } from '../../jobs/confirming.ts'
import { type AdminHost, channelOf, filterWarningsOf, paramsOf, topicOf } from '../params.ts'
import { messagesReply } from '../peek-routes.ts'
import { MESSAGE_ID } from '../spec/parameters.ts'
import { changeLogs } from './confirmation.ts'
import { checkUnprotected } from './protection.ts'
import { withSaveTimeout } from './save-timeout.ts'

const listing = paramsOf('GET /dead/list')
const returning = paramsOf('POST /dead/return')
const dropping = paramsOf('POST /dead/drop')

/** The outcomes of returning one dead letter by its id. */
const RETURNED = {
  done: { count: 1, left: 0 },
  absent: { count: 0, left: 0 },
  id_taken: { count: 0, left: 0, idTaken: 1 },
  superseded: { count: 0, left: 0, idTaken: 1 },
  full: { count: 0, left: 1, full: true },
} as const satisfies Record<string, Taken>

type FilterParams = Omit<typeof listing, 'limit' | 'max_bytes'>

/** Routes that list, return and drop dead letters. */
export function deadRoutes(nsqd: AdminHost): Route[] {
  const run: RunSteps = (steps) => nsqd.slicer.run(steps)
  return [
    {
      method: 'GET',
      path: '/dead/list',
      handle: async (request) => {
        const { topic, channelName, queue } = queueOf(request, listing)
        const limits = { limit: listing.limit(request), maxBytes: listing.max_bytes(request) }
        const selector = selectorIn(request, listing, topic)
        const listed = (await queue?.list(selector, limits)) ?? { messages: [], left: 0 }
        const unstored = countUnstored(topic, channelName, selector)
        return messagesReply({
          ...listed,
          ...(unstored > 0 && { unstored }),
          ...filterWarningsOf(request),
        })
      },
    },
    {
      method: 'POST',
      path: '/dead/return',
      handle: confirmed(returning, async (request): Promise<ResponseBody<'Returned'>> => {
        const { topic, channelName } = queueOf(request, returning)
        const { name } = channelOf(topic, channelName)
        try {
          const { count, idTaken, ...rest } = await settle(
            request,
            returning,
            async (queue, choice, limit, limitBytes) => {
              const messageId = onlyMessageIn(choice)
              if (messageId === undefined || queue === undefined)
                return returnFailed(topic, name, queue, { choice, limit, limitBytes, run })
              return RETURNED[(await queue.returnOne(topic, name, { messageId })).outcome]
            },
            (selector) => countUnstored(topic, name, selector),
          )
          return { returned: count, id_taken: idTaken, ...rest, ...filterWarningsOf(request) }
        } catch (error) {
          if (!(error instanceof PublishFailure)) throw error
          const next = isFull(error.cause)
            ? '; the remaining dead letters are kept, so repeat this once consumers have finished some messages'
            : ''
          throw new HttpError(503, 'EXITING', {}, error.message + next)
        }
      }),
    },
    {
      method: 'POST',
      path: '/dead/drop',
      handle: confirmed(dropping, async (request): Promise<ResponseBody<'Dropped'>> => {
        const { topic, dead } = queueOf(request, dropping)
        const isNamed = (dropping.id(request) ?? dropping.publish_id(request)) !== undefined
        if (dead !== undefined && !isNamed)
          checkUnprotected(nsqd, dead, dead.channels.get(KEPT), 'dead letters')
        const { count, ...rest } = await settle(
          request,
          dropping,
          async (queue, selector, limit, limitBytes) =>
            (await queue?.drop(selector, limit, limitBytes, isNamed ? topic : undefined)) ?? {
              count: 0,
              left: 0,
            },
        )
        return { dropped: count, ...rest, ...filterWarningsOf(request) }
      }),
    },
  ]

  /** Both routes change the logs of the dead letters, and those of their topic. */
  function confirmed(
    params: typeof returning,
    handle: (request: HttpRequest) => Promise<object>,
  ): Route['handle'] {
    return async (request) => {
      const { topic, dead } = queueOf(request, params)
      if (params.dry_run(request)) return handle(request)
      const topics = dead === undefined ? [topic.name] : [topic.name, dead.name]
      return changeLogs(nsqd, topics, () => handle(request))
    }
  }

  /** @param countOthers how many `take` would reach outside the queue. */
  async function settle(
    request: HttpRequest,
    params: typeof returning,
    take: (
      queue: DeadLetterQueue | undefined,
      selector: DeadLetterSelector,
      limit: number,
      limitBytes: number | undefined,
    ) => Promise<Taken>,
    countOthers: (selector: DeadLetterSelector) => number = () => 0,
  ): Promise<Taken> {
    const { topic, dead, queue } = queueOf(request, params)
    const selector = selectorIn(request, params, topic)
    const limit = params.limit(request)
    const limitBytes = params.limit_bytes(request)
    const after = params.after(request)
    const isDryRun = params.dry_run(request)
    if (!isDryRun) {
      const work = take(queue, { ...selector, after }, limit, limitBytes)
      return withSaveTimeout(nsqd, work, () => {
        const error = dead && saveErrorOf(dead, (saver) => saver.channelError(KEPT))
        // On a full disk the removal itself frees the room that its checkpoint needs.
        return isFull(error) ? undefined : error
      })
    }
    const listed = await queue?.list(selector, { limit: 0, maxBytes: 0 })
    const matching = (listed?.left ?? 0) + countOthers(selector)
    const count = Math.min(matching, limit)
    return { count, left: matching - count }
  }

  /** `dead` and `queue` are undefined until the channel has had a dead letter. */
  function queueOf(
    request: HttpRequest,
    params: FilterParams,
  ): {
    topic: Topic
    channelName: ChannelName
    dead: Topic | undefined
    queue: DeadLetterQueue | undefined
  } {
    const topicName = params.topic(request)
    const channelName = params.channel(request)
    const topic = topicOf(nsqd, topicName)
    const dead = nsqd.broker.find(deadTopicName(topicName, channelName) ?? '')
    // Dead letters can outlive their channel, so respond with 404 only if both are missing.
    if (dead === undefined) channelOf(topic, channelName)
    return {
      topic,
      channelName,
      dead,
      queue:
        dead && new DeadLetterQueue(dead, run, () => recordsOf(nsqd.broker, topic, channelName)),
    }
  }
}

/**
 * The message id, if that is all that a selector has. An index finds its dead letter, so no other is
 * read. Only such a request returns an earlier version of a job.
 */
function onlyMessageIn({
  ids,
  publishIds,
  where,
  why,
  after,
}: DeadLetterSelector): string | undefined {
  if (ids?.size !== 1 || (publishIds ?? where ?? why ?? after) !== undefined) return undefined
  return ids.values().next().value
}

function selectorIn(request: HttpRequest, params: FilterParams, topic: Topic): DeadLetterSelector {
  const ids = params.id(request)
  const others = [...(ids ?? [])].filter((id) => !MESSAGE_ID.test(id))
  const publishIds = others.concat(params.publish_id(request) ?? [])
  return {
    ids,
    publishIds: publishIds.length > 0 ? publishIds : undefined,
    dedupeBy: topic.settings.forTopic().dedupeBy,
    where: params.where(request),
    why: params.why(request),
  }
}
