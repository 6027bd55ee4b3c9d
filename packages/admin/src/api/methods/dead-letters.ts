import { invalid, plain } from '../arguments.ts'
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

const SELECTORS = ['ids', 'publishId', 'where', 'why'] as const

/** Refuses options that select every dead letter only because a variable was undefined. */
function checkSelection(options: SettleDeadLettersOptions): SettleDeadLettersOptions {
  const unset = SELECTORS.find((name) => name in options)
  if (unset !== undefined && SELECTORS.every((name) => options[name] === undefined))
    invalid(`${unset} is undefined: give it a value, or leave it out to select all dead letters`)
  return options
}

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

  /**
   * Republishes the selected dead letters to this channel only. Keeps those that would make it drop
   * messages at `max_depth`. Also keeps a job that a later job with its id has superseded, unless its
   * message id is the whole selection.
   */
  returnDeadLetters(
    topic: string,
    channel: string,
    options: SettleDeadLettersOptions = {},
  ): Promise<TotalResult<SettledDeadLetters>> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic, channel, options },
      SETTLE_OPTIONS,
      (op) => settleDeadLetters(op, 'return', topic, channel, plain(checkSelection(options))),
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
      (op) => settleDeadLetters(op, 'drop', topic, channel, plain(checkSelection(options))),
      this[RUNNER].perNode(topic, options),
      (result) => hasTakenAll(result, options),
    )
  }
}
