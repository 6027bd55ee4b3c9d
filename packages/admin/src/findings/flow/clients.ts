// Do the clients' defaults undo a guarantee? nsqd cannot see their options, so these are notices.

import { finding, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  targetOf,
  lastAgeOf,
  linkOf,
  nameOf,
  nodesOf,
  observed,
  type TopicFinding,
  totalOf,
} from './observed.ts'

export function clientFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = Map.groupBy(
    observed(nodes, (flow) => flow.client_risks),
    ({ topic, channel, reason }) => `${topic} ${channel} ${reason}`,
  )
  return [...groups.values()].flatMap((group): TopicFinding[] => {
    const first = group[0]!
    const messages = `${totalOf(group, 'message')} on ${nodesOf(group)}, the last ${waitText(lastAgeOf(group))} ago`
    const { topic, reason } = first
    const link = linkOf(first)
    if (reason === 'given_up') {
      const cause = `consumers of ${nameOf(first)} may have discarded ${messages}: they finished the sixth attempt, which go-nsq and pynsq do by default without calling the handler`
      const details = { cause, advice: 'attempts', ...targetOf(first), link } as const
      return [{ ...finding('CLIENT_GAVE_UP', details), topic }]
    }
    if (reason !== 'order_timeout') return []
    const cause = `${nameOf(first)} has order_by and had timeouts for ${messages}: a consumer that still has such a message may handle it after later ones of its key`
    return [{ ...finding('ORDER_AT_RISK', { cause, advice: 'prefetch', link }), topic }]
  })
}
