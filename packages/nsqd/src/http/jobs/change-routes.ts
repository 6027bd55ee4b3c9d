import type { Route } from '@tsq/daemon'

import { queueOf } from '../../jobs/call-error.ts'
import type { JobHost } from '../../jobs/host.ts'
import { cancel } from '../../jobs/operations/cancel.ts'
import { promote } from '../../jobs/operations/promote.ts'
import { adapted } from './adapting.ts'
import { cancelMessage, promoteMessage } from './by-id.ts'

/** `POST /message/cancel`: removes a message from the channels in which it is waiting. */
export function cancelRoute(host: JobHost): Route {
  return adapted({
    method: 'POST',
    path: '/message/cancel',
    handle: (request) =>
      cancelMessage(request, async (call) => ({
        answer: await cancel(host, queueOf(host, call.topic, undefined), call),
      })),
  })
}

/** `POST /message/promote`: makes a deferred message due now. */
export function promoteRoute(host: JobHost): Route {
  return adapted({
    method: 'POST',
    path: '/message/promote',
    handle: (request) =>
      promoteMessage(request, async (call) => ({
        answer: await promote(host, queueOf(host, call.topic, call.channel), call),
      })),
  })
}
