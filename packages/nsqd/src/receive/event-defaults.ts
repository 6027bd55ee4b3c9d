// Gives the channel of an HTTP consumer the defaults of events, which tsq's libraries ask for by a declaration.

import { isKeptTopic } from '@tsq/broker'
import { type ChannelName, parseDuration, type TopicName } from '@tsq/protocol'

import { Declaration } from '../declare/declaration.ts'
import { FOR_EVENTS } from '../declare/implied.ts'
import type { ReceiveHost } from './host.ts'

export const DEFAULT_RUN_TIME_MS = parseDuration(String(FOR_EVENTS['max_run_time']))!

/** Whether nobody has declared the channel. The channels of a queue and of dead letters have settings of their own. */
export function lacksDefaults(
  { broker }: ReceiveHost,
  name: TopicName,
  channel: ChannelName,
): boolean {
  const settings = broker.settingsOf(name)
  return settings.declaredFor(channel) === undefined && !settings.isDeclared && !isKeptTopic(name)
}

/**
 * Also creates the channel. A consumer must be able to empty a full disk, and to work while NATS is away, so a failure is
 * only logged. The channel's next new consumer tries again.
 */
export async function declareDefaults(
  host: ReceiveHost,
  topic: TopicName,
  channel: ChannelName,
): Promise<void> {
  try {
    const declaration = new Declaration(host, topic, channel)
    await declaration.applySettings({ settings: {}, defaults: {}, implied: FOR_EVENTS })
  } catch (error) {
    host.broker.logger.warn(
      `TOPIC(${topic}): channel(${channel}) lacks the default retries of /receive for now - ${(error as Error).message}`,
    )
  }
}
