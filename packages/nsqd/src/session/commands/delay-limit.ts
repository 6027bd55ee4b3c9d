import { maxDeferMs } from '@tsq/broker'

import type { CommandContext } from '../command-context.ts'
import type { Input } from '../input.ts'

/** The longest delay for the topic of a publish command. */
export function delayLimitOf(session: CommandContext, input: Input): number {
  return maxDeferMs(session.options, session.maxDelayOf(session.publishTargets.nameAt(input, 1)))
}
