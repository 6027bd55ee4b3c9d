import { DeadLetterQueue, deadTopicName, locateMessage, type Whereabouts } from '@tsq/broker'
import { HttpError, type Route } from '@tsq/daemon'

import type { HttpHost } from '../host.ts'
import { channelOf, paramsOf, topicOf } from '../params.ts'
import { clientName } from '../peek-routes.ts'

type MessageHost = Pick<HttpHost, 'broker' | 'slicer' | 'statsSource'>

/** `GET /message`: what has become of a message in each channel. */
export function messageRoute(host: MessageHost): Route {
  const params = paramsOf('GET /message')
  return {
    method: 'GET',
    path: '/message',
    handle: async (request) => {
      const topic = topicOf(host, params.topic(request))
      const id = params.id(request)
      const only = params.channel(request)
      const names =
        only === undefined ? [...topic.channels.keys()].toSorted() : [channelOf(topic, only).name]
      // First, since a message moves from its channel to the dead letters and so cannot be missed in between.
      const located = locateMessage(topic, id, host.broker.clock.wallMs())
      const channels: object[] = []
      for (const channel of names) {
        const found = located?.channels.get(channel)
        const mayBeDead = found === undefined || found.state === 'finished'
        const dead = mayBeDead ? await deadLetterOf(host, topic.name, channel, id) : undefined
        const known = dead ?? (found && viewOf(host, found))
        if (known !== undefined) channels.push({ channel, ...known })
      }
      if (located === undefined && channels.length === 0)
        throw new HttpError(404, 'MESSAGE_NOT_FOUND')
      return { stored: located?.isStored === true, channels }
    },
  }
}

function viewOf(host: MessageHost, { state, attempts, dueMs, owner = 0 }: Whereabouts): object {
  return { state, attempts, due: dueMs, client: clientName(host, owner) }
}

async function deadLetterOf(
  { broker, slicer }: MessageHost,
  topic: string,
  channel: string,
  id: string,
): Promise<object | undefined> {
  const dead = broker.find(deadTopicName(topic, channel) ?? '')
  if (dead === undefined) return undefined
  const queue = new DeadLetterQueue(dead, (steps) => slicer.run(steps))
  const { messages } = await queue.list({ ids: new Set([id]) }, { limit: 1, maxBytes: 1 })
  if (messages[0] === undefined) return undefined
  const headers = JSON.parse(messages[0].headers ?? '{}') as Record<string, unknown>
  const [attempts, client, why, error] = ['attempts', 'by', 'why', 'error'].map((name) => {
    const value = headers[`##dead_${name}`]
    return typeof value === 'string' ? value : undefined
  })
  return { state: 'dead', attempts: Number(attempts) || 0, client, why, error }
}
