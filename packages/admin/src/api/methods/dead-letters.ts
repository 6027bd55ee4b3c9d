import { hasTakenAll, listDeadLetters, settleDeadLetters } from '../operations/dead-letters.ts'
import type {
  DeadLetterList,
  ListDeadLettersOptions,
  SettledDeadLetters,
  SettleDeadLettersOptions,
  TotalResult,
} from '../types.ts'
import { RUNNER } from './base.ts'
import { MessageMethods } from './messages.ts'

const LIST_OPTIONS = ['ids', 'publishId', 'where', 'why', 'node', 'limit', 'maxBytes'] as const
const SETTLE_OPTIONS = [
  'ids',
  'publishId',
  'where',
  'why',
  'node',
  'limit',
  'timeLimitMs',
  'dryRun',
] as const

/** The methods of `Admin` that list, return and drop dead letters. */
export abstract class DeadLetterMethods extends MessageMethods {
  listDeadLetters(
    topic: string,
    channel: string,
    options: ListDeadLettersOptions = {},
  ): Promise<TotalResult<DeadLetterList>> {
    return this[RUNNER].runOnAll(
      'counts',
      { topic, channel, options },
      LIST_OPTIONS,
      (op) => listDeadLetters(op, topic, channel, options),
      this[RUNNER].perNode(topic, options),
      () => options.node !== undefined,
    )
  }

  /** Republishes the selected dead letters to this channel only. Keeps those that would make it drop messages at `max_depth`. */
  returnDeadLetters(
    topic: string,
    channel: string,
    options: SettleDeadLettersOptions = {},
  ): Promise<TotalResult<SettledDeadLetters>> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic, channel, options },
      SETTLE_OPTIONS,
      (op) => settleDeadLetters(op, 'return', topic, channel, options),
      this[RUNNER].perNode(topic, options),
      (result) => hasTakenAll(result, options),
    )
  }

  /** Discards the selected dead letters: all of them, if there is no filter and no limit. */
  dropDeadLetters(
    topic: string,
    channel: string,
    options: SettleDeadLettersOptions = {},
  ): Promise<TotalResult<SettledDeadLetters>> {
    return this[RUNNER].runOnAll(
      'alone',
      { topic, channel, options },
      SETTLE_OPTIONS,
      (op) => settleDeadLetters(op, 'drop', topic, channel, options),
      this[RUNNER].perNode(topic, options),
      (result) => hasTakenAll(result, options),
    )
  }
}
