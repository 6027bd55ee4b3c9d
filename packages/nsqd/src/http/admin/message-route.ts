import type { Route } from '@tsq/daemon'

import { queueOf } from '../../jobs/call-error.ts'
import { find, type FindHost } from '../../jobs/operations/find.ts'
import { adapted } from '../jobs/adapting.ts'
import { findMessage } from '../jobs/by-id.ts'

/** `GET /message`: what has become of a message in each channel. */
export function messageRoute(host: FindHost): Route {
  return adapted({
    method: 'GET',
    path: '/message',
    quiet: true,
    handle: (request) =>
      findMessage(request, async (call) => ({
        answer: await find(host, queueOf(host, call.topic, call.channel), call),
      })),
  })
}
