// Refuses the parameter `key` where it would order nothing.

import { HttpError, type Route } from '@tsq/daemon'
import type { TopicName } from '@tsq/protocol'

import { whyKeyIsUnused } from '../../session/unused-keys.ts'
import type { HttpHost } from '../host.ts'
import { checkExisting, paramsOf } from '../params.ts'

const params = paramsOf('POST /pub')

/** Returns a promise only if the answer has to wait for other nodes. @throws {HttpError} 400 `KEY_UNUSED` */
export function checkKeyUse(nsqd: HttpHost, topic: TopicName): Promise<void> | undefined {
  const reason = whyKeyIsUnused(nsqd, topic)
  if (typeof reason === 'string') throw new HttpError(400, 'KEY_UNUSED', {}, reason)
  return reason?.then(() => checkKeyUse(nsqd, topic))
}

/** For `/pub` and `/mpub`. A queue, which sends `declared=true`, has checked its keys against its declaration. */
export function withKeyCheck(route: Route, nsqd: HttpHost): Route {
  return {
    ...route,
    handle: (request) => {
      if (!request.url.includes('key=') || !params.key(request) || params.declared(request))
        return route.handle(request)
      const topic = params.topic(request)
      // A client that is told of a deleted topic declares its order again.
      checkExisting(nsqd, topic, params.existing(request))
      const checking = checkKeyUse(nsqd, topic)
      return checking ? checking.then(() => route.handle(request)) : route.handle(request)
    },
  }
}
