import type { Broker } from '@tsq/broker'
import { MAX_PRIORITY, type TopicName, parseInteger } from '@tsq/protocol'

import { invalidArg } from '../spec/parameter.ts'

/**
 * Refuses a number that would count as 0 in a channel with `priorities`. NSQ ignores the parameter,
 * so other topics take any value, and a word such as `None` is only logged by the channel.
 *
 * @throws {HttpError} 400
 */
export function checkPriority(given: string | undefined, broker: Broker, topic: TopicName): void {
  if (given === undefined || Math.abs(parseInteger(given) ?? Infinity) <= MAX_PRIORITY) return
  if (!/\p{Nd}/u.test(given)) return
  const all = Array.from(broker.find(topic)?.channels.values() ?? [], ({ settings }) => settings)
  if (
    (all.length > 0 ? all : [broker.settingsOf(topic).forChannel()]).some(
      ({ priorities }) => priorities,
    )
  )
    throw invalidArg('priority', `an integer from -${MAX_PRIORITY} to ${MAX_PRIORITY}`)
}
