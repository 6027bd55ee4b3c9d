import type { Channel, Topic } from '@tsq/broker'
import type { RiskReason, RiskSnapshot } from '@tsq/admin/stats'

import { Run } from './run.ts'

interface Watch {
  total: number
  readonly run: Run
}

/** Finds the messages that a client library may have discarded or handled out of order, by comparing counters with the last sample. */
export class ClientRisks {
  readonly #watches: Record<RiskReason, WeakMap<Channel, Watch>> = {
    given_up: new WeakMap(),
    order_timeout: new WeakMap(),
  }

  sample(topic: Topic, nowMs: number): RiskSnapshot[] {
    const found: RiskSnapshot[] = []
    const note = (channel: Channel, reason: RiskReason, total: number, isRisk: boolean): void => {
      const watches = this.#watches[reason]
      if (total === 0 && !watches.has(channel)) return
      const watch = watches.get(channel) ?? { total: 0, run: new Run() }
      if (isRisk && total > watch.total) watch.run.add(total - watch.total, nowMs)
      watch.total = total
      watches.set(channel, watch)
      if (watch.run.isRecent(nowMs))
        found.push({ channel: channel.name, reason, ...watch.run.snapshot(nowMs) })
    }
    for (const channel of topic.channels.values()) {
      const { givenUpCount, timeoutCount } = channel.stats()
      note(channel, 'given_up', givenUpCount, true)
      note(channel, 'order_timeout', timeoutCount, channel.settings.orderBy !== 'off')
    }
    return found
  }
}
