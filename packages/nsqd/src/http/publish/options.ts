// Refuses a priority, and an event's own attempts or retry, where no setting acts on them.
// See docs/dev/delivery.md#keys-that-order-nothing.

import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'
import type { TopicName } from '@tsq/protocol'

import { type OptionSetting, whyOptionIsUnused } from '../../session/unused-keys.ts'
import type { HttpHost } from '../host.ts'
import { checkExisting, paramsOf } from '../params.ts'

export type OptionHeaders = Readonly<Record<string, unknown>>

const params = paramsOf('POST /pub')
/** Spares other publishes the parsing of their headers. */
const MAY_HAVE_OPTION = /priority|max_attempts|retry/

/** The settings that must be stated for a message with these headers. */
export function settingsNeededBy(headers: OptionHeaders | undefined): OptionSetting[] {
  const hasPriority = Number(headers?.['##priority'] ?? 0) !== 0
  const hasRetries = (headers?.['##max_attempts'] ?? headers?.['##retry']) !== undefined
  const needed: OptionSetting[] = hasPriority ? ['priorities'] : []
  return hasRetries ? [...needed, 'message_retries'] : needed
}

/** Returns a promise only if the answer has to wait for other nodes. @throws {HttpError} 400 `OPTION_UNUSED` */
export function checkOptionUse(
  nsqd: HttpHost,
  topic: TopicName,
  settings: readonly OptionSetting[],
): Promise<void> | undefined {
  for (const setting of settings) {
    const reason = whyOptionIsUnused(nsqd, topic, setting)
    if (typeof reason === 'string') throw new HttpError(400, 'OPTION_UNUSED', {}, reason)
    if (reason !== undefined) return reason.then(() => checkOptionUse(nsqd, topic, settings))
  }
  return undefined
}

/** For `/pub` and `/mpub`. A queue, which sends `declared=true`, turns the settings on itself. */
export function withOptionCheck(route: Route, nsqd: HttpHost): Route {
  const optionsIn = (request: HttpRequest): OptionHeaders => ({
    ...(route.path === '/pub' && params.durable(request) && params.headers_json(request)),
    ...(params.priority(request) && { '##priority': params.priority(request) }),
  })
  return {
    ...route,
    handle: (request) => {
      if (!MAY_HAVE_OPTION.test(request.url) || params.declared(request))
        return route.handle(request)
      const settings = settingsNeededBy(optionsIn(request))
      if (settings.length === 0) return route.handle(request)
      const topic = params.topic(request)
      // A client that is told of a deleted topic declares its settings again.
      checkExisting(nsqd, topic, params.existing(request))
      const checking = checkOptionUse(nsqd, topic, settings)
      return checking ? checking.then(() => route.handle(request)) : route.handle(request)
    },
  }
}
