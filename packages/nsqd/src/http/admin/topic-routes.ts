import type { Topic } from '@tsq/broker'
import type { Route } from '@tsq/daemon'

import { saveErrorOf } from '../../jobs/confirming.ts'
import { countAllUnfinished } from '../../unfinished.ts'
import { changeTopic, isApplied } from './cluster-changes.ts'
import { changePause } from './pauses.ts'
import { checkUnprotected } from './protection.ts'
import { QueueDeletion } from './queue-deletion.ts'
import { checkSaved } from './save-timeout.ts'
import { type AdminHost, openTopic, paramsOf, topicOf } from '../params.ts'

export function topicRoutes(nsqd: AdminHost): Route[] {
  const { broker } = nsqd
  const creating = paramsOf('POST /topic/create')
  const deleting = paramsOf('POST /topic/delete')
  const emptying = paramsOf('POST /topic/empty')

  return [
    post('/topic/create', (request) => {
      const name = creating.topic(request)
      broker.formerSettings.forget(name)
      return changeTopic(nsqd, request, { kind: 'create' }, () => openTopic(nsqd, name).list())
    }),
    post('/topic/delete', (request) => {
      if (isApplied(nsqd, request, { kind: 'delete' })) return undefined
      const topic = topicOf(nsqd, deleting.topic(request))
      checkUnprotected(nsqd, topic)
      const queue = QueueDeletion.of(nsqd, request, topic)
      queue?.checkUnprotected()
      if (deleting.dry_run(request)) {
        const messages = topic.stats().depth + countAllUnfinished(topic)
        return { messages, ...(queue && { queue: queue.preview }) }
      }
      const remove = (): Promise<void> =>
        changeTopic(nsqd, request, { kind: 'delete' }, () => {
          broker.delete(topic.name)
          checkSaved(broker.removalError(topic.name))
        })
      return queue === undefined ? remove() : queue.run(remove)
    }),
    post('/topic/empty', (request) => {
      const topic = topicOf(nsqd, emptying.topic(request))
      checkUnprotected(nsqd, topic)
      if (emptying.dry_run(request)) return { messages: topic.stats().depth }
      return changeTopic(nsqd, request, { kind: 'empty' }, () => {
        topic.empty()
        checkStateSaved(topic)
      })
    }),
    ...(['pause', 'unpause'] as const).map((action) => {
      const params = paramsOf(`POST /topic/${action}`)
      const paused = action === 'pause'
      return post(`/topic/${action}`, (request) => {
        const topic = topicOf(nsqd, params.topic(request))
        return changeTopic(nsqd, request, { kind: 'pause', paused }, () =>
          changePause(nsqd, request, { topic, isPaused: paused }, () => {
            topic.setPaused(paused)
            checkStateSaved(topic)
          }),
        )
      })
    }),
  ]
}

function checkStateSaved(topic: Topic): void {
  checkSaved(saveErrorOf(topic, (saver) => saver.stateError))
}

function post(path: string, handle: Route['handle']): Route {
  return { method: 'POST', path, handle }
}
