// `tsq sniff` for NSQ's traffic.

import { Redaction } from '../fields/redaction.ts'
import { trafficMetrics } from '../measure/prometheus.ts'
import { Traffic } from '../measure/traffic.ts'
import { type NsqEvent, UNKNOWN } from '../nsq/event.ts'
import { MessageMasking } from '../record/message-masking.ts'
import type { Sniffing } from './main.ts'
import type { Printer } from './printer.ts'
import { type Request, showsBodies } from './request.ts'
import { viewFor } from './views.ts'

/** How much of a body is kept when a filter or masking inspects it. */
const SEARCHED_BYTES = 1 << 20
const UNNAMED =
  'subscriptions made before the capture are shown as ?/?; --nsqd-http-address looks them up'

export function nsqSniffing(request: Request, printer: Printer): Sniffing {
  const { values, filter } = request
  const redaction = new Redaction(values.redacted)
  const masking = values.redactsSecrets ? new MessageMasking() : undefined
  const view = viewFor(request, printer, { redaction, masking })
  const measured = values.metricsAddress === '' ? undefined : new Traffic()
  let hasMatch = false
  let hasUnnamed = false
  return {
    view,
    keptBytes: keptBytesOf(request),
    listener(event: NsqEvent) {
      if (event.kind === 'close' && event.topic === UNKNOWN) hasUnnamed = true
      if (filter !== undefined && !filter.accepts(event)) return
      hasMatch = true
      view.event(event)
      measured?.event(event)
    },
    metrics: () => trafficMetrics(measured!),
    hints(pipeline) {
      const unnamed = hasUnnamed ? [UNNAMED] : []
      if (pipeline.account.messages === 0)
        return [`no messages: ${pipeline.whyNoMessages()}`, ...unnamed]
      const missed = showsBodies(request) ? redaction.warnings : []
      return hasMatch
        ? [...unnamed, ...missed]
        : [`no event matches the filter ${filter!.text}`, ...unnamed]
    },
  }
}

function keptBytesOf({ verb, filter, values }: Request): number {
  // A trace looks for the id in the headers, which precede the body.
  if (filter?.needsBody === true || verb === 'trace') return SEARCHED_BYTES
  if (verb === 'summary' || verb === 'top') return 0
  const isMasked = values.redacted.length > 0 || (values.redactsSecrets && values.maxShownBytes > 0)
  return isMasked ? SEARCHED_BYTES : values.maxShownBytes
}
