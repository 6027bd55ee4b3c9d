// Cancels a message that is in flight. See docs/dev/results.md#stopping-a-run.

import type { ChannelName } from '@tsq/protocol'

import { callKeyOf } from '../dedupe/call-keys.ts'
import { checkedSequenceOf } from '../history/positions.ts'
import { confirmChannels } from './part/confirming.ts'
import { isSufficient, recordChange } from './part/recording.ts'
import type { Topic } from './topic.ts'

interface StopOptions {
  readonly hasToken: boolean
  readonly isDryRun: boolean
}

export interface Stopping {
  /** The channels that have the message in flight. */
  readonly channels: readonly ChannelName[]
  /**
   * Resolves once the stop is durable.
   *
   * @param token lets `repeatOf` recognize a repetition of the call.
   * @throws {NotDurable}
   */
  confirm(token: string | undefined): Promise<void>
}

/**
 * Asks each consumer that has a message in flight to stop. Unless its run finishes the message, the
 * message is cancelled when that run ends. Returns undefined if no channel has it in flight.
 *
 * @throws {NotDurable}, or the error of a read, in which case nothing has changed.
 */
export function stopRuns(
  topic: Topic,
  id: string,
  { hasToken, isDryRun }: StopOptions,
): Stopping | undefined {
  for (const owner of topic.parts) {
    const sequence = checkedSequenceOf(owner, id)
    if (sequence === undefined) continue
    const running = [...owner.channels.values()].filter(
      ({ admin }) => admin.isRunning(sequence) && !admin.isDying(sequence),
    )
    if (running.length === 0) return undefined
    const channels = running.map(({ name }) => name)
    if (isDryRun) return { channels, confirm: () => Promise.resolve() }
    owner.durability.check(hasToken)
    for (const channel of running) channel.stopRun(sequence)
    return {
      channels,
      confirm: async (token) => {
        // The checkpoints come first, because a token must never be durable without its change.
        await confirmChannels(owner, running)
        const call = callKeyOf(token)
        const record = call && recordChange(owner, sequence, { kind: 'stopped' }, call)
        if (record !== undefined) await isSufficient(owner, record)
      },
    }
  }
  return undefined
}
