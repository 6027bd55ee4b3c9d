import { MemoryBroker } from '@tsq/broker/testing'

import { FlowMonitor } from '../../src/flow/monitor.ts'
import { findingsOf } from '../support/status.ts'

/** A monitored broker whose topic `t` has these settings. */
export function monitored(
  settings: object = {},
  name = 'a',
  broker = new MemoryBroker({ topics: [{ match: 't', ...settings }] }),
) {
  const node = { name, broker, flow: new FlowMonitor(broker) }
  return {
    ...node,
    /** Advances time, and calls `each` once a second. */
    pass: (seconds: number, each?: () => void): void => {
      for (let i = 0; i < seconds; i++) {
        each?.()
        broker.advance(1_000)
      }
    },
    /** One line per finding. */
    status: (...others: (typeof node)[]): string =>
      findingsOf([node, ...others])
        .map(({ level, code, cause, next }) => `${level} ${code} ${cause}. ${next}`)
        .join('\n'),
  }
}
