import type { FlowSnapshot } from '@tsq/admin/stats'
import type { Topic, TopicPart } from '@tsq/broker'

import { Run } from './run.ts'

/** Gives a time to the count of messages that no filter has accepted, by comparing it with the last sample. */
export class Unmatched {
  readonly #seen = new WeakMap<TopicPart, number>()
  readonly #runs = new WeakMap<Topic, Run>()

  sample(topic: Topic, nowMs: number): NonNullable<FlowSnapshot['unmatched_messages']> {
    for (const part of topic.parts) {
      const { count } = part.unmatched
      const increase = count - (this.#seen.get(part) ?? 0)
      if (increase === 0) continue
      this.#seen.set(part, count)
      if (!this.#runs.has(topic)) this.#runs.set(topic, new Run())
      const run = this.#runs.get(topic)!
      // The count and the notice end with the process, so the log keeps a trace.
      if (!run.isRecent(nowMs))
        topic.logger.info(
          `TOPIC(${topic.name}): no channel's filter has accepted ${increase} of its recent messages`,
        )
      run.add(increase, nowMs)
    }
    const run = this.#runs.get(topic)
    return run?.isRecent(nowMs) ? [run.snapshot(nowMs)] : []
  }
}
