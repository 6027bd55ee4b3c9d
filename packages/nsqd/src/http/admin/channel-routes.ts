import type { Channel, Topic } from '@tsq/broker'
import type { Change } from '@tsq/cluster'
import type { HttpRequest, Route } from '@tsq/daemon'

import { saveErrorOf } from '../../jobs/confirming.ts'
import { countUnfinished } from '../../unfinished.ts'
import { changeTopic, isApplied } from './cluster-changes.ts'
import { changePause } from './pauses.ts'
import { checkUnprotected } from './protection.ts'
import { QueueDeletion } from './queue-deletion.ts'
import { checkSaved, withSaveTimeout } from './save-timeout.ts'
import { type AdminHost, channelOf, paramsOf, topicOf } from '../params.ts'

export function channelRoutes(nsqd: AdminHost): Route[] {
  const onChannel = (
    action: 'delete' | 'empty' | 'pause' | 'unpause',
    change: Extract<Change, { kind: 'delete' | 'empty' | 'pause' }>,
    handle: (topic: Topic, channel: Channel, request: HttpRequest) => Promise<void> | void,
  ): Route => {
    const params = paramsOf(`POST /channel/${action}`)
    return {
      method: 'POST',
      path: `/channel/${action}`,
      handle: (request: HttpRequest) => {
        if (isApplied(nsqd, request, change)) return undefined
        const topicName = params.topic(request)
        const channelName = params.channel(request)
        const topic = topicOf(nsqd, topicName)
        const channel = channelOf(topic, channelName)
        if (change.kind !== 'pause') checkUnprotected(nsqd, topic, channel)
        const queue =
          change.kind === 'delete' ? QueueDeletion.of(nsqd, request, topic, channelName) : undefined
        queue?.checkUnprotected()
        if ('dry_run' in params && params.dry_run(request))
          return { messages: countUnfinished(channel), ...(queue && { queue: queue.preview }) }
        const apply = (): Promise<void> =>
          changeTopic(nsqd, request, { ...change, channel: channelName }, async () => {
            const failure = (): Error | undefined =>
              saveErrorOf(topic, (saver) => saver.channelError(channelName))
            const saving = handle(topic, channel, request)
            if (saving !== undefined) await withSaveTimeout(nsqd, saving, failure)
            checkSaved(failure())
          })
        return queue === undefined ? apply() : queue.run(apply)
      },
    }
  }
  return [
    onChannel('delete', { kind: 'delete' }, (topic, channel) => {
      topic.deleteChannel(channel.name)
    }),
    onChannel('empty', { kind: 'empty' }, (topic, channel) => {
      topic.emptyChannel(channel)
    }),
    ...[true, false].map((isPaused) =>
      onChannel(
        isPaused ? 'pause' : 'unpause',
        { kind: 'pause', paused: isPaused },
        (topic, channel, request) =>
          changePause(nsqd, request, { topic, channel: channel.name, isPaused }, () =>
            setPaused(topic, channelOf(topic, channel.name), isPaused),
          ),
      ),
    ),
  ]
}

function setPaused(topic: Topic, channel: Channel, isPaused: boolean): Promise<void> {
  return new Promise((resolve) => topic.setChannelPaused(channel, isPaused, resolve))
}
