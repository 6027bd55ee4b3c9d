import {
  cancelMessage,
  deadTopicName,
  type LetterChoice,
  parseFailure,
  parseWhere,
  Pile,
  PublishFailure,
  type Topic,
} from '@tsq/broker'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import type { Nsqd } from '../nsqd.ts'
import { channelOf, numberParam, topicChannelParams, topicOf, topicParam } from './params.ts'

const DEFAULT_TAKEN = 1_000
const MOST_TAKEN = 100_000
const DEFAULT_LISTED = 10
const MOST_LISTED = 100
const DEFAULT_BODY_BYTES = 4 * 1024
const MAX_BODY_BYTES = 1024 * 1024
/** How long an answer waits for a checkpoint, which is written about once a second. */
const MAX_WAIT_MS = 30_000

/** What becomes of dead letters, and of messages that nobody wants any more. */
export function deadRoutes(nsqd: Nsqd): Route[] {
  return [
    {
      method: 'GET',
      path: '/dead/list',
      handle: async (request) => {
        const { pile } = pileOf(request)
        const limits = {
          limit: numberParam(request, 'limit', DEFAULT_LISTED, MOST_LISTED),
          maxBytes: numberParam(request, 'max_bytes', DEFAULT_BODY_BYTES, MAX_BODY_BYTES),
        }
        return (await pile?.list(choiceIn(request), limits)) ?? { messages: [], left: 0 }
      },
    },
    {
      method: 'POST',
      path: '/dead/return',
      handle: async (request) => {
        const { pile, topic } = pileOf(request)
        const { name } = channelOf(topic, topicChannelParams(request).channelName)
        const choice = choiceIn(request)
        const limit = numberParam(request, 'limit', DEFAULT_TAKEN, MOST_TAKEN)
        if (pile === undefined) return { returned: 0, left: 0 }
        try {
          const { count, left } = await inTime(pile.return(topic, name, choice, limit))
          return { returned: count, left }
        } catch (error) {
          throw error instanceof PublishFailure ? new HttpError(503, 'EXITING') : error
        }
      },
    },
    {
      method: 'POST',
      path: '/dead/drop',
      handle: async (request) => {
        const { pile } = pileOf(request)
        const choice = choiceIn(request)
        const limit = numberParam(request, 'limit', DEFAULT_TAKEN, MOST_TAKEN)
        if (pile === undefined) return { dropped: 0, left: 0 }
        const { count, left } = await inTime(pile.drop(choice, limit))
        return { dropped: count, left }
      },
    },
    {
      method: 'POST',
      path: '/message/cancel',
      handle: async (request) => {
        const topic = topicOf(nsqd, topicParam(request))
        const id = request.query.get('id')
        if (id === undefined) throw new HttpError(400, 'MISSING_ARG_ID')
        const outcome = await inTime(cancelMessage(topic, id))
        if (outcome === undefined) throw new HttpError(404, 'MESSAGE_NOT_FOUND')
        return outcome
      },
    },
  ]

  /** The pile is undefined while nothing has died. */
  function pileOf(request: HttpRequest): { topic: Topic; pile: Pile | undefined } {
    const { topicName, channelName } = topicChannelParams(request)
    const topic = topicOf(nsqd, topicName)
    const dead = nsqd.broker.find(deadTopicName(topicName, channelName) ?? '')
    // A channel may be gone while its letters are there. Without either the name is wrong.
    if (dead === undefined) channelOf(topic, channelName)
    return { topic, pile: dead && new Pile(dead, (steps) => nsqd.slicer.run(steps)) }
  }

  /** What was asked for is done all the same, and lasts once the disk takes it. */
  async function inTime<T>(work: Promise<T>): Promise<T> {
    let cancel: (() => void) | undefined
    const late = new Promise<never>((_, reject) => {
      const refuse = (): void => reject(new HttpError(503, 'NOT_SAVED'))
      cancel = nsqd.broker.clock.after(MAX_WAIT_MS, refuse)
    })
    try {
      return await Promise.race([work, late])
    } finally {
      cancel?.()
    }
  }
}

function choiceIn({ query }: HttpRequest): LetterChoice {
  const id = query.get('id')
  const where = query.get('where')
  const why = query.get('why')
  const choice = {
    ids: id === undefined ? undefined : new Set(id.split(',')),
    where: where === undefined ? undefined : parseWhere(where),
    why: why === undefined ? undefined : parseFailure(why),
  }
  if (where !== undefined && choice.where === undefined) {
    throw new HttpError(400, 'INVALID_ARG_WHERE')
  }
  if (why !== undefined && choice.why === undefined) throw new HttpError(400, 'INVALID_ARG_WHY')
  return choice
}
