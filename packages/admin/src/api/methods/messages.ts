import { randomUUID } from 'node:crypto'

import { type Arguments, plain } from '../arguments.ts'
import type {
  ListMessagesOptions,
  MessageCounts,
  MessagePage,
  OnOneNode,
  Promotion,
  PublishId,
  Replaced,
  ReplaceOptions,
  Rerun,
} from '../job-types.ts'
import { countMessages } from '../operations/count-messages.ts'
import { listMessages } from '../operations/list-messages.ts'
import { cancel, findMessage, promote, rerun } from '../operations/one-message.ts'
import { replace } from '../operations/replace.ts'
import type {
  AdminResult,
  Cancellation,
  DryRunOptions,
  MessageStatus,
  TotalResult,
} from '../types.ts'
import { RUNNER } from './base.ts'
import { SettingsMethods } from './settings.ts'

const PAGE_OPTIONS = [
  'state',
  'where',
  'jobName',
  'limit',
  'maxBytes',
  'after',
  'timeLimitMs',
] as const

/** The methods of `Admin` that list and count messages, and act on a single one. */
export abstract class MessageMethods extends SettingsMethods {
  /**
   * What has become of a message in each channel of its topic.
   *
   * @param id as from `publishForId`, or `message.id`. Or `{ publishId }`, on a topic that sets `dedupe_by` or `track_ids`.
   * @param options `channel` limits the search to that one, so that the permission for it is enough. `maxBytes` adds the body.
   * @throws {AdminError} `MESSAGE_NOT_FOUND` if no nsqd knows the id, or `UNREACHABLE` if one that may have it was not searched.
   */
  findMessage(
    topic: string,
    id: string | PublishId,
    options: { readonly channel?: string | undefined; readonly maxBytes?: number | undefined } = {},
  ): Promise<TotalResult<MessageStatus>> {
    return this[RUNNER].run(
      { topic, ...idArgument(id), options },
      ['channel', 'maxBytes'],
      (op) => findMessage(op, topic, id, options),
      this[RUNNER].forId(topic, id),
    )
  }

  /**
   * Lists a page of a channel's messages, dead letters or records. A message that keeps its state is on
   * exactly one page, also if its partition moves in between.
   */
  listMessages(
    topic: string,
    channel: string,
    options: ListMessagesOptions = {},
  ): Promise<AdminResult & MessagePage> {
    return this[RUNNER].runOnAll(
      'lists',
      { topic, channel, options },
      PAGE_OPTIONS,
      (op) => listMessages(op, topic, channel, plain(options)),
      this[RUNNER].inTotal(topic, true),
    )
  }

  /**
   * Counts a channel's messages, dead letters and records. Unlike {@link stats}, it rejects while a
   * partition has no leader or moves.
   */
  countMessages(topic: string, channel: string): Promise<AdminResult & MessageCounts> {
    return this[RUNNER].runOnAll(
      'counts',
      { topic, channel },
      [],
      (op) => countMessages(op, topic, channel),
      this[RUNNER].inTotal(topic),
    )
  }

  /** Ends the delay of a deferred message or a retry, in `channel` or else in every channel. */
  promote(
    topic: string,
    id: string | PublishId,
    options: OnOneNode & { readonly channel?: string | undefined } = {},
  ): Promise<TotalResult<Promotion>> {
    const token = randomUUID()
    return this[RUNNER].run(
      { topic, ...idArgument(id), options },
      ['channel', 'node'],
      (op) => promote(op, topic, id, { ...options, token }),
      this[RUNNER].forId(topic, id),
    )
  }

  /**
   * Delivers a finished message again, to this channel only, from its record. The record stays.
   *
   * @param id the message id, as from {@link findMessage} or {@link listMessages}.
   * @throws {AdminError} `MESSAGE_NOT_FOUND` if `keep_finished` has kept no record of it.
   */
  rerun(
    topic: string,
    channel: string,
    id: string,
    options: OnOneNode = {},
  ): Promise<TotalResult<Rerun>> {
    return this[RUNNER].run(
      { topic, channel, id, options },
      ['node'],
      (op) => rerun(op, topic, channel, id, options),
      this[RUNNER].inTotal(topic),
    )
  }

  /** Removes a message from every channel in which it is waiting or deferred. Its publish id can then be used again. */
  cancel(
    topic: string,
    id: string | PublishId,
    options: DryRunOptions & OnOneNode = {},
  ): Promise<TotalResult<Cancellation>> {
    const token = randomUUID()
    return this[RUNNER].run(
      { topic, ...idArgument(id), options },
      ['dryRun', 'node'],
      (op) => cancel(op, topic, id, { ...options, token }),
      this[RUNNER].forId(topic, id),
    )
  }

  /** Publishes a message in place of the pending one with the same publish id, atomically. The topic needs `track_ids`. */
  replace(
    topic: string,
    publishId: string,
    body: string | Uint8Array,
    options: ReplaceOptions = {},
  ): Promise<TotalResult<Replaced>> {
    return this[RUNNER].runOnAll(
      'replace',
      { topic, publishId, body, options },
      [
        'delayMs',
        'key',
        'ttlMs',
        'headers',
        'token',
        'afterRun',
        'ifId',
        'channel',
        'checkDeparted',
      ],
      (op) => replace(op, topic, publishId, body, plain(options)),
      // Only with a token can it be repeated at another node, if the first is draining or cut off.
      { topic, isPerNode: options?.token === undefined },
      ({ result }) =>
        (result !== 'added' && result !== 'changed') || options.checkDeparted === false,
    )
  }
}

function idArgument(id: string | PublishId): Arguments {
  return typeof id === 'object' && id !== null ? { publishId: id.publishId } : { id }
}
