// An operator's rate for a queue is the whole queue's, like one that the application declares.

import { DECLARED, splitDeclared, type Topic } from '@tsq/broker'
import type { ChannelName } from '@tsq/protocol'

import { Declaration } from '../../declare/declaration.ts'
import type { Values } from '../../declare/merge.ts'
import { areOfQueue, lacksRateAndScope, WHOLE_QUEUE } from '../../declare/rate-scope.ts'
import type { AdminHost } from '../params.ts'

/**
 * Declares the scope for each queue that is about to get its first rate. It is declared and not set,
 * so that the application can still choose another, and a topology file need not list it.
 *
 * @param channel undefined if the change is for the topic.
 * @returns a warning for each channel that keeps a rate per node. The change itself must go on, since
 *   an operator must be able to slow a queue down while NATS is away.
 */
export async function declareRateScope(
  nsqd: AdminHost,
  topic: Topic,
  channel: ChannelName | undefined,
  change: Values,
): Promise<string[]> {
  if (!change['rate'] || 'rate_scope' in change) return []
  const { own, channels } = topic.settings.view()
  if (!areOfQueue(splitDeclared(own)[0])) return []
  const warnings: string[] = []
  for (const name of channel === undefined ? [...topic.channels.keys()] : [channel]) {
    if (channels[name]?.[DECLARED] === undefined || !lacksRateAndScope(topic, name)) continue
    try {
      const declaration = new Declaration(nsqd, topic.name, name)
      await declaration.applySettings({ settings: {}, defaults: WHOLE_QUEUE })
    } catch (error) {
      warnings.push(
        `the rate of channel ${name} may apply to each node; set rate_scope=cluster - ${(error as Error).message}`,
      )
    }
  }
  return warnings
}
