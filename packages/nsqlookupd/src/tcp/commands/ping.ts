import { formatGoDuration } from '@tsq/daemon'

import { OK_REPLY } from '../reply.ts'
import type { CommandContext } from './context.ts'

/** PING LF: the node is alive. Before IDENTIFY it is only answered. */
export function ping(session: CommandContext): Buffer {
  const { node, registry, logger } = session
  if (node === undefined) return OK_REPLY
  // Every nsqd pings four times a minute; nsqlookupd 1.3.0 logs each one.
  if (logger.isEnabled('debug')) {
    const silence = formatGoDuration(registry.clock.now() - node.lastUpdate)
    logger.debug(`CLIENT(${session.peer}): pinged (last ping ${silence})`)
  }
  registry.ping(node)
  return OK_REPLY
}
