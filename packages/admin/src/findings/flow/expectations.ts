// What the operator expects of each channel, by the setting `alert_after`.

import { formatDuration, isEphemeralName } from '@tsq/protocol'

import type { FlowSnapshot, StallReason, WaitSnapshot } from '../../responses/stats/flow.ts'
import { finding, type Finding, listed, notChecked, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  linkOf,
  nameOf,
  nodesOf,
  type Observed,
  observed,
  targetOf,
  type TopicFinding,
} from './observed.ts'

/**
 * With these, messages wait although nothing fails. The setting says for how long they may. The reasons of
 * ORDER_BOTTLENECK are absent, because they name a setting that does not suit the consumer, however long messages may wait.
 */
const PLAIN_WAITS: ReadonlySet<string> = new Set<StallReason>([
  'no_channel',
  'no_consumer',
  'not_ready',
  'paused',
  'rate',
  'retrying',
  'busy',
  'busy_key',
  'falling_behind',
])

export class Expectations {
  /** Each node's entry, by topic and channel. */
  readonly #waits: ReadonlyMap<string, readonly Observed<WaitSnapshot>[]>

  constructor(nodes: readonly NodeReport[]) {
    const all = observed(nodes, (flow) => flow.waits)
    this.#waits = Map.groupBy(all, ({ topic, channel }) => `${topic} ${channel}`)
  }

  /** Whether the channel has `alert_after=never`, and no node has a limit for it. */
  isExempt(topic: string, channel: string): boolean {
    return (
      this.#waits.get(`${topic} ${channel}`)?.every((one) => one.limit_ms === undefined) === true
    )
  }

  /** Whether the channel has the setting, and no node has found it exceeded. */
  mayWait(topic: string, channel: string): boolean {
    return this.#waits.get(`${topic} ${channel}`)?.some(isOverdue) === false
  }

  /** A node's report without what the operator has accepted. */
  applyTo(node: NodeReport): NodeReport {
    if (this.#waits.size === 0 || node.flow === undefined) return node
    return { ...node, flow: node.flow.map((flow) => this.#unexpected(flow, node)) }
  }

  #unexpected(flow: FlowSnapshot, node: NodeReport): FlowSnapshot {
    const { topic_name: topic, stalls = [], discards = [], client_risks: risks = [] } = flow
    const isJudged = (one: { readonly channel: string }): boolean =>
      !this.isExempt(topic, one.channel)
    // A node that lacks the setting measures nothing, so the others cannot vouch for it.
    const inTime = new Set(flow.waits?.filter((one) => !isOverdue(one)).map((one) => one.channel))
    // The messages in a paused topic count towards the wait of each channel.
    const { channels = [] } = node.topics.get(topic) ?? {}
    if (inTime.size > 0 && channels.every(({ name }) => inTime.has(name) || isEphemeralName(name)))
      inTime.add('')
    return {
      ...flow,
      stalls: stalls
        .filter(isJudged)
        .filter(
          (one) =>
            !inTime.has(one.channel) || !PLAIN_WAITS.has(one.reason) || one.key_failing === true,
        ),
      discards: discards.filter((one) => isJudged(one) || one.reason === 'lost'),
      client_risks: risks.filter(isJudged),
    }
  }

  get overdueFindings(): TopicFinding[] {
    return [...this.#waits.values()].flatMap((all) => {
      const late = all.filter(isOverdue).toSorted((a, b) => b.waited_ms! - a.waited_ms!)
      const [longest] = late
      if (longest === undefined) return []
      const isDead = longest.topic.endsWith('.dead') && longest.channel === 'kept'
      const what = isDead
        ? `${longest.topic} has had a dead letter`
        : `${nameOf(longest)} has had a message`
      const found = finding('BACKLOG_OVERDUE', {
        cause: `${what} waiting for ${waitText(longest.waited_ms!)} on ${nodesOf(late)}, and its alert_after is ${formatDuration(longest.limit_ms!)}`,
        advice: isDead ? 'dead' : 'consumers',
        ...targetOf(longest),
        link: linkOf(longest),
      })
      return { ...found, topic: longest.topic }
    })
  }

  get unmeasuredFindings(): Finding[] {
    const names = [...this.#waits.values()]
      .filter((all) => all.some((one) => one.limit_ms !== undefined && one.waited_ms === undefined))
      .map(([first]) => nameOf(first!))
    if (names.length === 0) return []
    return [notChecked(`the wait in ${listed(names)}`, 'nsqd is still reading the oldest message.')]
  }
}

function isOverdue({ limit_ms: limitMs = Infinity, waited_ms: ms = 0 }: WaitSnapshot): boolean {
  return ms > limitMs
}
