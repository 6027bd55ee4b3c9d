import type { ChannelName } from '@tsq/protocol'

import { listPages, type LogPage, type PageQuery } from '../../src/peek/page.ts'
import { doAll } from '../../src/base/steps.ts'
import type { ManualBroker } from './manual-broker.ts'

/** One request for a page of channel `c` of topic `t`. */
export function pagesOf(broker: ManualBroker, query: Partial<PageQuery> = {}): LogPage[] {
  const defaults = { state: 'pending', after: [], limit: 100, maxBytes: 100 } as const
  const context = { wallMs: broker.clock.wallMs(), clientOf: () => undefined }
  return doAll(
    listPages(broker.topic('t'), 'c' as ChannelName, { ...defaults, ...context, ...query }),
  )
}

/** The bodies on all pages. */
export function listAll(broker: ManualBroker, query: Partial<PageQuery> = {}): string[] {
  const bodies: string[] = []
  const after: string[] = []
  for (;;) {
    const pages = pagesOf(broker, { ...query, after })
    for (const { messages, last } of pages) {
      bodies.push(...messages.map(({ body_base64: body }) => atob(body)))
      if (last !== undefined) after.push(last)
    }
    if (!pages.some(({ more }) => more)) return bodies
  }
}
