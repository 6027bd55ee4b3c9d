import type { Channel, Topic } from '@tsq/broker'
import type { HttpRequest, Route } from '@tsq/daemon'

import { type AdminHost, channelOf, flagParam, topicChannelParams, topicOf } from './params.ts'

export function channelRoutes(nsqd: AdminHost): Route[] {
  const onChannel = (
    action: string,
    handle: (topic: Topic, channel: Channel) => Promise<void> | void,
  ): Route => ({
    method: 'POST',
    path: `/channel/${action}`,
    handle: (request: HttpRequest) => {
      const { topicName, channelName } = topicChannelParams(request)
      const topic = topicOf(nsqd, topicName)
      const channel = channelOf(topic, channelName)
      return flagParam(request, 'dry_run')
        ? { messages: countUnfinished(channel) }
        : handle(topic, channel)
    },
  })
  return [
    onChannel('delete', (topic, channel) => {
      topic.deleteChannel(channel.name)
    }),
    onChannel('empty', (topic, channel) => topic.emptyChannel(channel)),
    onChannel('pause', (topic, channel) => setPaused(topic, channel, true)),
    onChannel('unpause', (topic, channel) => setPaused(topic, channel, false)),
  ]
}

export function countUnfinished(channel: Channel): number {
  const { depth, inFlightCount, deferredCount } = channel.stats()
  return depth + inFlightCount + deferredCount
}

function setPaused(topic: Topic, channel: Channel, isPaused: boolean): Promise<void> {
  return new Promise((resolve) => topic.setChannelPaused(channel, isPaused, resolve))
}
