import {
  checkRoomFrom,
  findStart,
  parsePlace,
  PLACES,
  type Place,
  type Start,
  type StartView,
  type Topic,
  TopicFull,
  viewStart,
} from '@tsq/broker'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import type { ChannelName } from '@tsq/protocol'

import {
  type AdminHost,
  channelOf,
  flagParam,
  invalidArg,
  topicChannelParams,
  topicOf,
} from './params.ts'

/** `/channel/create`, which can begin in the past, and `/channel/seek`, which goes back there. */
export function seekRoutes(nsqd: AdminHost): Route[] {
  return [
    {
      method: 'POST',
      path: '/channel/create',
      handle: async (request) => {
        const { topicName, channelName } = topicChannelParams(request)
        const topic = topicOf(nsqd, topicName)
        // Like nsqd 1.3.0, which knows no such parameter.
        if (!request.query.has('from') || topic.channels.has(channelName)) {
          if (request.query.has('from')) placeParam(request, 'from')
          if (!flagParam(request, 'dry_run')) topic.channel(channelName)
          return undefined
        }
        return begin(request, topic, channelName, 'from')
      },
    },
    {
      method: 'POST',
      path: '/channel/seek',
      handle: async (request) => {
        const { topicName, channelName } = topicChannelParams(request)
        const topic = topicOf(nsqd, topicName)
        channelOf(topic, channelName)
        return begin(request, topic, channelName, 'to')
      },
    },
  ]

  async function begin(
    request: HttpRequest,
    topic: Topic,
    name: ChannelName,
    param: 'from' | 'to',
  ): Promise<StartView | undefined> {
    const isDryRun = flagParam(request, 'dry_run')
    const keepsUnread = flagParam(request, 'keep_unread')
    const place = placeParam(request, param)
    if (keepsUnread && place.kind === 'channel')
      throw invalidArg('keep_unread', 'false when the position is another channel')
    const found = await nsqd.slicer.run(findStart(topic, place))
    if (found === undefined)
      throw new HttpError(404, place.kind === 'channel' ? 'CHANNEL_NOT_FOUND' : 'MESSAGE_NOT_FOUND')
    const start = keepsUnread ? found.keepingUnread(name) : found
    // Somebody may have deleted it while the place was searched for.
    if (topic.isExiting) throw new HttpError(404, 'TOPIC_NOT_FOUND')
    // Or made the channel. Then it stays where it is.
    if (param === 'from' && topic.channels.has(name)) return undefined
    checkRoom(topic, name, start)
    const view = viewStart(topic, start, name)
    if (isDryRun) return view
    if (param === 'to') topic.seekChannel(channelOf(topic, name), start)
    else topic.channel(name, start)
    return view
  }

  function placeParam({ query }: HttpRequest, name: string): Place {
    const place = parsePlace(query.get(name) ?? '', nsqd.broker.clock.wallMs())
    if (place === undefined) throw invalidArg(name, PLACES)
    return place
  }
}

/** @throws {HttpError} */
function checkRoom(topic: Topic, name: ChannelName, start: Start): void {
  try {
    checkRoomFrom(topic, name, start)
  } catch (error) {
    throw error instanceof TopicFull ? new HttpError(400, `CHANNEL_FULL ${error.message}`) : error
  }
}
