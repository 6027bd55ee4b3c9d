// Do the clients' defaults undo a guarantee? nsqd cannot see their options, so these are notices.

import { groupBy, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  commandOf,
  lastAgeOf,
  linkOf,
  nameOf,
  nodesOf,
  observed,
  type TopicFinding,
  totalOf,
} from './observed.ts'

export function clientFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = groupBy(
    observed(nodes, (flow) => flow.client_risks),
    ({ topic, channel, reason }) => `${topic} ${channel} ${reason}`,
  )
  return [...groups.values()].flatMap((group): TopicFinding[] => {
    const first = group[0]!
    const messages = `${totalOf(group, 'message')} on ${nodesOf(group)}, the last ${waitText(lastAgeOf(group))} ago`
    const common = { topic: first.topic, level: 'notice', link: linkOf(first) } as const
    switch (first.reason) {
      case 'given_up':
        return [
          {
            ...common,
            code: 'CLIENT_GAVE_UP',
            cause: `consumers of ${nameOf(first)} may have discarded ${messages}: they finished the sixth attempt, which go-nsq and pynsq do by default without calling the handler`,
            next: `Set MaxAttempts = 0 in go-nsq or max_tries=0 in pynsq, or keep such messages as dead letters: ${commandOf('set', first)} max_attempts=5`,
          },
        ]
      case 'order_timeout':
        return [
          {
            ...common,
            code: 'ORDER_AT_RISK',
            cause: `${nameOf(first)} has order_by and had timeouts for ${messages}: a consumer that still has such a message may handle it after later ones of its key`,
            next: 'Prefetch no more than the handlers can run: lower MaxInFlight in go-nsq, max_in_flight in pynsq or setDefaultMaxInFlight in nsq-j. If a handler takes that long, raise the message timeout.',
          },
        ]
      default:
        return []
    }
  })
}
