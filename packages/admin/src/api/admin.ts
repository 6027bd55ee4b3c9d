import { setMaxListeners } from 'node:events'

import { checkCall, guard } from '@tsq/protocol/calls'

import { ADMIN_API } from './admin-api.ts'
import {
  type ArgumentName,
  type Arguments,
  checkArguments,
  invalid,
  serversOf,
} from './arguments.ts'
import { type CallKind, namingDeparted } from './departed.ts'
import { AdminError } from './error.ts'
import type {
  Declaration,
  Declared,
  ListMessagesOptions,
  MessageCounts,
  MessagePage,
  OnOneNode,
  Promotion,
  PublishId,
  Replaced,
  ReplaceOptions,
  Rerun,
} from './job-types.ts'
import { incomplete, Operation } from './operation.ts'
import { declare, startDeclared } from './operations/declare.ts'
import { drainNode } from './operations/drain.ts'
import { previewFilter } from './operations/filters.ts'
import { forgetNode } from './operations/forget.ts'
import { type GrowOptions, type Growth, growTopic } from './operations/grow.ts'
import { channelKeys } from './operations/keys.ts'
import { inEveryShard } from './operations/kept-topics.ts'
import { createTopic, discard, setPaused } from './operations/lifecycle.ts'
import { countMessages } from './operations/count-messages.ts'
import { listMessages } from './operations/list-messages.ts'
import { hasTakenAll, listDeadLetters, settleDeadLetters } from './operations/dead-letters.ts'
import { copyChannel, createChannel, seek } from './operations/positions.ts'
import { cancel, findMessage, promote } from './operations/one-message.ts'
import { previewSettings } from './operations/preview-settings.ts'
import { rerun } from './operations/records.ts'
import { replace } from './operations/replace.ts'
import {
  actOnSchedule,
  deleteSchedule,
  listSchedules,
  setSchedule,
} from './operations/schedules.ts'
import { changeSettings, readSettings, trySettings } from './operations/settings.ts'
import { stats } from './operations/stats.ts'
import { deliverStranded, dropStranded, listStranded } from './operations/stranded.ts'
import { waitingForRestarts } from './restart-wait.ts'
import type { Schedule, ScheduleChange, ScheduleDefinition } from './schedule-types.ts'
import { type Reach, type Transport, TRANSPORT } from './transport.ts'
import type {
  AdminOptions,
  AdminResult,
  Cancellation,
  ChannelStart,
  ChannelSummary,
  CopyOptions,
  CreateChannelOptions,
  DeadLetterList,
  DeliveredCopy,
  DeliverStrandedOptions,
  DiscardResult,
  Drained,
  DryRunOptions,
  EffectiveSettings,
  FilterPreview,
  KeyBacklog,
  ListDeadLettersOptions,
  MessageStatus,
  Position,
  SeekOptions,
  SettingsChange,
  SettingsPreview,
  SettingsResult,
  SettledDeadLetters,
  SettleDeadLettersOptions,
  StrandedCopy,
  TopicSettingsOptions,
  TopicSummary,
  TotalResult,
} from './types.ts'

const OPTIONS = [
  'lookupd',
  'nsqd',
  'authSecret',
  'tls',
  'requestTimeoutMs',
  'allowPartial',
  'wholeCluster',
  'onWait',
] as const
const DECLARE_OPTIONS = [
  'settings',
  'defaults',
  'schedules',
  'from',
  'version',
  'appliedOn',
  'holdForMs',
  'events',
] as const
const PAGE_OPTIONS = [
  'state',
  'where',
  'jobName',
  'limit',
  'maxBytes',
  'after',
  'timeLimitMs',
] as const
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

/**
 * Manages the topics, channels and schedules of a cluster or an embedded broker.
 *
 * ```ts
 * const admin = new Admin({ lookupd: 'lookupd-1:4161' })
 * const { messages, skipped } = await admin.seek('orders', 'billing', '2h', { dryRun: true })
 * admin.close()
 * ```
 *
 * Each method acts on every nsqd that has the topic. Changes are not atomic across nodes: if one fails, the others keep
 * the change, and the method rejects with an {@link AdminError} `INCOMPLETE` whose `result` names both groups.
 */
export class Admin implements Disposable {
  static {
    guard<Admin, unknown>(this.prototype, ADMIN_API)
  }

  readonly #connect: () => Promise<Transport>
  readonly #allowPartial: boolean
  readonly #isWholeCluster: boolean
  readonly #onWait: AdminOptions['onWait']
  readonly #closing = new AbortController()
  #transport: Promise<Transport> | undefined

  /** Connects on first use. @throws {AdminError} `INVALID_ARGUMENT` */
  constructor(options: AdminOptions = {}) {
    checkArguments({ options }, OPTIONS)
    checkCall({ name: 'new Admin', parameters: ['options'] }, arguments, ADMIN_API.invalid)
    const servers = serversOf(options)
    const given = (options as { readonly [TRANSPORT]?: Transport })[TRANSPORT]
    this.#allowPartial = options.allowPartial ?? false
    this.#isWholeCluster = options.wholeCluster ?? options.nsqd === undefined
    this.#onWait = options.onWait
    // Any number of calls may wait at once.
    setMaxListeners(0, this.#closing.signal)
    this.#connect = async () => given ?? (await import('./connect.ts')).connect(servers, options)
  }

  /** Depths and counters, per node and in total. */
  stats(
    options: { readonly topic?: string | undefined; readonly channel?: string | undefined } = {},
  ): Promise<TotalResult<{ readonly topics: readonly TopicSummary[] }>> {
    return this.#run(
      { options },
      ['topic', 'channel'],
      (op) =>
        namingDeparted(op, 'lists', options.topic, () => stats(op, options.topic, options.channel)),
      this.#perNode(options?.topic),
    )
  }

  /** Every topic that exists on at least one nsqd, sorted by name. */
  listTopics(): Promise<
    TotalResult<{ readonly topics: readonly TopicSummary[] }> & {
      /** Present if a node has `--replicate-to`. */
      readonly replicates?: true
      /** Present if every node has the setting `durability`. */
      readonly hasLevels?: true
    }
  > {
    return this.stats()
  }

  /** The channels of a topic, sorted by name. */
  listChannels(
    topic: string,
  ): Promise<TotalResult<{ readonly channels: readonly ChannelSummary[] }>> {
    return this.#runOnAll(
      'lists',
      { topic },
      [],
      async (op) => {
        const found = await stats(op, topic)
        const nodes = found.nodes.map(({ node, topics }) => ({
          node,
          channels: topics[0]?.channels ?? [],
        }))
        return { ...op.result(nodes), channels: found.topics[0]?.channels ?? [] }
      },
      this.#perNode(topic),
    )
  }

  /** Creates the topic on every nsqd that lacks it. */
  createTopic(topic: string): Promise<AdminResult> {
    return this.#runOnAll(
      'provision',
      { topic },
      [],
      (op) => createTopic(op, topic),
      this.#onEachNode(topic, 'if reachable'),
    )
  }

  /** Holds new messages back from the topic's channels. Publishing continues. */
  pauseTopic(topic: string): Promise<AdminResult> {
    return this.#runOnAll(
      'repeat',
      { topic },
      [],
      (op) => setPaused(op, 'pause', topic),
      this.#perNode(topic),
    )
  }

  unpauseTopic(topic: string): Promise<AdminResult> {
    return this.#runOnAll(
      'repeat',
      { topic },
      [],
      (op) => setPaused(op, 'unpause', topic),
      this.#perNode(topic),
    )
  }

  /** Discards the messages that no channel has received yet. The channels keep their backlogs. */
  emptyTopic(topic: string, options: DryRunOptions = {}): Promise<DiscardResult> {
    return this.#runOnAll(
      'alone',
      { topic, options },
      ['dryRun'],
      (op) => inEveryShard(op, topic, () => discard(op, 'empty', options, topic)),
      this.#onEachNode(topic, 'unless partitioned'),
    )
  }

  /** Deletes the topic with its channels, history and settings. */
  deleteTopic(topic: string, options: DryRunOptions = {}): Promise<DiscardResult> {
    return this.#runOnAll(
      'repeat',
      { topic, options },
      ['dryRun'],
      (op) => discard(op, 'delete', options, topic),
      this.#perNode(topic),
    )
  }

  /** Without `from`, also creates the topic if necessary and leaves an existing channel as it is. */
  createChannel(
    topic: string,
    channel: string,
    options: CreateChannelOptions = {},
  ): Promise<TotalResult<ChannelStart>> {
    return this.#runOnAll(
      options?.from === undefined ? 'provision' : 'alone',
      { topic, channel, options },
      ['from', 'dryRun', 'settings', 'together'],
      (op) => {
        const create = (): ReturnType<typeof createChannel> =>
          createChannel(op, topic, channel, options)
        return options.from === undefined ? create() : inEveryShard(op, topic, create)
      },
      this.#onEachNode(topic, options?.from === undefined ? 'if reachable' : 'unless partitioned'),
    )
  }

  /**
   * Creates a channel with its topic, settings and schedules on every nsqd. Every instance of an application may call it at every
   * start. What an operator has set is kept, and named in `warnings`. A new schedule may wait, as in {@link setSchedule}.
   */
  async declare(
    topic: string,
    channel: string,
    declaration: Declaration = {},
  ): Promise<TotalResult<Declared>> {
    const given = { topic, channel, options: declaration }
    let aboutStart: readonly string[] = []
    if (declaration?.from !== undefined) {
      const started = await this.#run(
        given,
        DECLARE_OPTIONS,
        (op) => startDeclared(op, topic, channel, declaration),
        this.#onEachNode(topic, 'if reachable'),
      )
      // Even with `allowPartial`: the declaration would create the channel without its position.
      if (!started.ok) throw incomplete(started)
      if (started.nodes.length > 0) aboutStart = started.warnings
    }
    const attempt = (mayWait: boolean): Promise<TotalResult<Declared>> =>
      this.#runOnAll(
        'repeat',
        given,
        DECLARE_OPTIONS,
        (op) => {
          op.warnings.push(...aboutStart)
          return declare(op, topic, channel, declaration, mayWait)
        },
        this.#perNode(undefined),
        // An application declares again when a node returns, but does not repeat a hold.
        () => declaration.settings?.['hold_until'] === undefined,
      )
    return waitingForRestarts(attempt, this.#closing.signal, this.#onWait)
  }

  /** Stops delivery to the channel's consumers. */
  pauseChannel(topic: string, channel: string): Promise<AdminResult> {
    return this.#runOnAll(
      'repeat',
      { topic, channel },
      [],
      (op) => setPaused(op, 'pause', topic, channel),
      this.#perNode(topic),
    )
  }

  unpauseChannel(topic: string, channel: string): Promise<AdminResult> {
    return this.#runOnAll(
      'repeat',
      { topic, channel },
      [],
      (op) => setPaused(op, 'unpause', topic, channel),
      this.#perNode(topic),
    )
  }

  /** Discards the channel's waiting, in-flight and deferred messages. */
  emptyChannel(
    topic: string,
    channel: string,
    options: DryRunOptions = {},
  ): Promise<DiscardResult> {
    return this.#runOnAll(
      'alone',
      { topic, channel, options },
      ['dryRun'],
      (op) => inEveryShard(op, topic, () => discard(op, 'empty', options, topic, channel)),
      this.#onEachNode(topic, 'unless partitioned'),
    )
  }

  /** Deletes the channel and disconnects its consumers, which create it again if they reconnect. */
  deleteChannel(
    topic: string,
    channel: string,
    options: DryRunOptions = {},
  ): Promise<DiscardResult> {
    return this.#runOnAll(
      'repeat',
      { topic, channel, options },
      ['dryRun'],
      (op) => discard(op, 'delete', options, topic, channel),
      this.#perNode(topic),
    )
  }

  /** Restarts the channel at a position. A seek into the past keeps older unfinished messages, unless `keepUnread` is false. */
  seek(
    topic: string,
    channel: string,
    position: Position,
    options: SeekOptions = {},
  ): Promise<TotalResult<ChannelStart>> {
    return this.#runOnAll(
      'alone',
      { topic, channel, position, options },
      ['keepUnread', 'dryRun'],
      (op) => inEveryShard(op, topic, () => seek(op, topic, channel, position, options)),
      this.#onEachNode(topic, 'unless partitioned'),
    )
  }

  /** Creates a channel with the same backlog as `source`. @throws {AdminError} `CHANNEL_EXISTS` if the destination has a backlog and `force` is not set. */
  copyChannel(
    topic: string,
    source: string,
    destination: string,
    options: CopyOptions = {},
  ): Promise<TotalResult<ChannelStart>> {
    return this.#runOnAll(
      'alone',
      { topic, channel: source, options },
      ['force', 'dryRun'],
      (op) => {
        checkArguments({ channel: destination })
        return copyChannel(op, topic, source, destination, options)
      },
      this.#onEachNode(topic, 'unless partitioned'),
    )
  }

  topicSettings(topic: string): Promise<AdminResult<EffectiveSettings>> {
    return this.#runOnAll(
      'repeat',
      { topic },
      [],
      (op) => readSettings(op, topic),
      this.#perNode(topic),
      () => true,
    )
  }

  channelSettings(topic: string, channel: string): Promise<AdminResult<EffectiveSettings>> {
    return this.#runOnAll(
      'repeat',
      { topic, channel },
      [],
      (op) => readSettings(op, topic, channel),
      this.#perNode(topic),
      () => true,
    )
  }

  /**
   * The keys of `fair_by`, or without it of `order_by`, that have the most messages waiting: 10 by default, 100 at most.
   * A key's total covers the nodes on which it is among the largest.
   */
  channelKeys(
    topic: string,
    channel: string,
    options: { readonly limit?: number | undefined } = {},
  ): Promise<TotalResult<{ readonly keys: readonly KeyBacklog[] }>> {
    return this.#run(
      { topic, channel, options },
      ['limit'],
      (op) => channelKeys(op, topic, channel, options.limit),
      this.#perNode(topic),
    )
  }

  /** Nodes that lack the topic create it, but get no consumers before its first message. Check `warnings` for values that may be misread. */
  setTopicSettings(
    topic: string,
    settings: SettingsChange,
    options: TopicSettingsOptions = {},
  ): Promise<SettingsResult> {
    return this.#runOnAll(
      'provision',
      { topic, settings, options },
      options?.dryRun ? ['maxPauseMs', 'dryRun'] : ['maxPauseMs', 'dryRun', 'channels'],
      (op) =>
        options.dryRun
          ? trySettings(op, settings, topic)
          : changeSettings(op, settings, topic, undefined, options),
      this.#onEachNode(topic, 'if reachable'),
    )
  }

  /** The channel must exist on every nsqd that is listed for the topic. */
  setChannelSettings(
    topic: string,
    channel: string,
    settings: SettingsChange,
  ): Promise<SettingsResult> {
    return this.#runOnAll(
      'provision',
      { topic, channel, settings },
      [],
      (op) => changeSettings(op, settings, topic, channel),
      this.#onEachNode(topic, 'if reachable'),
    )
  }

  /**
   * Counts what a change of an existing topic and its `channels` would discard, and changes nothing. A
   * channel that is missing counts as created.
   */
  previewSettings(
    topic: string,
    settings: SettingsChange,
    options: { readonly channels?: Readonly<Record<string, SettingsChange>> | undefined } = {},
  ): Promise<TotalResult<SettingsPreview>> {
    return this.#runOnAll(
      'counts',
      { topic, settings, options },
      ['channels'],
      (op) => previewSettings(op, topic, settings, options.channels ?? {}),
      this.#inTotal(topic),
    )
  }

  /** Counts the waiting messages that setting this `filter` would skip, and changes nothing. Needs the permission to subscribe to the channel. */
  previewFilter(
    topic: string,
    channel: string,
    filter: string,
  ): Promise<TotalResult<FilterPreview>> {
    return this.#runOnAll(
      'counts',
      { topic, channel, filter },
      [],
      (op) => previewFilter(op, topic, channel, filter),
      this.#inTotal(topic),
    )
  }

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
    return this.#runOnAll(
      'message',
      { topic, ...idArgument(id), options },
      ['channel', 'maxBytes'],
      (op) => findMessage(op, topic, id, options),
      this.#forId(topic, id),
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
    return this.#runOnAll(
      'lists',
      { topic, channel, options },
      PAGE_OPTIONS,
      (op) => listMessages(op, topic, channel, options),
      this.#inTotal(topic, true),
    )
  }

  /**
   * Counts a channel's messages, dead letters and records. Unlike {@link stats}, it rejects while a
   * partition has no leader or moves.
   */
  countMessages(topic: string, channel: string): Promise<AdminResult & MessageCounts> {
    return this.#runOnAll(
      'counts',
      { topic, channel },
      [],
      (op) => countMessages(op, topic, channel),
      { topic, isPerNode: false, isLocal: !this.#isWholeCluster, oneRequest: 'total' },
    )
  }

  /** Ends the delay of a deferred message or a retry, in `channel` or else in every channel. */
  promote(
    topic: string,
    id: string | PublishId,
    options: OnOneNode & { readonly channel?: string | undefined } = {},
  ): Promise<TotalResult<Promotion>> {
    return this.#runOnAll(
      'message',
      { topic, ...idArgument(id), options },
      ['channel', 'node'],
      (op) => promote(op, topic, id, options),
      this.#forId(topic, id),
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
    return this.#runOnAll(
      'message',
      { topic, channel, id, options },
      ['node'],
      (op) => rerun(op, topic, channel, id, options),
      this.#inTotal(topic),
    )
  }

  /** Removes a message from every channel in which it is waiting or deferred. Its publish id can then be used again. */
  cancel(
    topic: string,
    id: string | PublishId,
    options: DryRunOptions & OnOneNode = {},
  ): Promise<TotalResult<Cancellation>> {
    return this.#runOnAll(
      'message',
      { topic, ...idArgument(id), options },
      ['dryRun', 'node'],
      (op) => cancel(op, topic, id, options),
      this.#forId(topic, id),
    )
  }

  /** Publishes a message in place of the pending one with the same publish id, atomically. The topic needs `track_ids`. */
  replace(
    topic: string,
    publishId: string,
    body: string | Uint8Array,
    options: ReplaceOptions = {},
  ): Promise<TotalResult<Replaced>> {
    return this.#runOnAll(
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
      (op) => replace(op, topic, publishId, body, options),
      // Only with a token can it be repeated at another node, if the first is draining or cut off.
      { topic, isPerNode: options?.token === undefined, oneRequest: 'total' },
      ({ result }) =>
        (result !== 'added' && result !== 'changed') || options.checkDeparted === false,
    )
  }

  listDeadLetters(
    topic: string,
    channel: string,
    options: ListDeadLettersOptions = {},
  ): Promise<TotalResult<DeadLetterList>> {
    return this.#runOnAll(
      'counts',
      { topic, channel, options },
      LIST_OPTIONS,
      (op) => listDeadLetters(op, topic, channel, options),
      this.#perNode(topic, options),
      () => options.node !== undefined,
    )
  }

  /** Republishes the selected dead letters to this channel only. Keeps those that would make it drop messages at `max_depth`. */
  returnDeadLetters(
    topic: string,
    channel: string,
    options: SettleDeadLettersOptions = {},
  ): Promise<TotalResult<SettledDeadLetters>> {
    return this.#runOnAll(
      'repeat',
      { topic, channel, options },
      SETTLE_OPTIONS,
      (op) => settleDeadLetters(op, 'return', topic, channel, options),
      this.#perNode(topic, options),
      (result) => hasTakenAll(result, options),
    )
  }

  /** Discards the selected dead letters: all of them, if there is no filter and no limit. */
  dropDeadLetters(
    topic: string,
    channel: string,
    options: SettleDeadLettersOptions = {},
  ): Promise<TotalResult<SettledDeadLetters>> {
    return this.#runOnAll(
      'alone',
      { topic, channel, options },
      SETTLE_OPTIONS,
      (op) => settleDeadLetters(op, 'drop', topic, channel, options),
      this.#perNode(topic, options),
      (result) => hasTakenAll(result, options),
    )
  }

  /**
   * Creates or replaces a schedule, which publishes one message per due time from now on. The same definition again changes nothing.
   * Without replication it lives on one nsqd, the result's `owner`. A new one waits for up to a minute after a node has left,
   * since that node may have it.
   */
  setSchedule(name: string, definition: ScheduleDefinition): Promise<TotalResult<ScheduleChange>> {
    const attempt = (mayWait: boolean): Promise<TotalResult<ScheduleChange>> =>
      this.#runOnAll(
        'schedules',
        { name, definition },
        [],
        (op) => {
          checkArguments({ topic: definition.topic })
          return setSchedule(op, name, definition, mayWait)
        },
        this.#perNode(undefined),
      )
    return waitingForRestarts(attempt, this.#closing.signal, this.#onWait)
  }

  /** Sorted by name. A schedule that several nodes run separately is listed for each, with a warning. */
  listSchedules(): Promise<TotalResult<{ readonly schedules: readonly Schedule[] }>> {
    return this.#runOnAll('schedules', {}, [], listSchedules, this.#perNode(undefined))
  }

  /** @throws {AdminError} `SCHEDULE_NOT_FOUND`, as do the other methods that take an existing schedule. */
  schedule(name: string): Promise<TotalResult<Schedule>> {
    return this.#runOnAll(
      'schedules',
      { name },
      [],
      (op) => actOnSchedule(op, 'show', name),
      this.#perNode(undefined),
    )
  }

  /** Due times during a pause are never published. */
  pauseSchedule(name: string): Promise<TotalResult<Schedule>> {
    return this.#runOnAll(
      'schedules',
      { name },
      [],
      (op) => actOnSchedule(op, 'pause', name),
      this.#perNode(undefined),
    )
  }

  unpauseSchedule(name: string): Promise<TotalResult<Schedule>> {
    return this.#runOnAll(
      'schedules',
      { name },
      [],
      (op) => actOnSchedule(op, 'unpause', name),
      this.#perNode(undefined),
    )
  }

  /** Publishes one extra message, due now. If `requested` is not 0, that has not happened within 5 s and follows later. */
  runSchedule(name: string): Promise<TotalResult<Schedule>> {
    return this.#runOnAll(
      'schedules',
      { name },
      [],
      (op) => actOnSchedule(op, 'run', name),
      this.#perNode(undefined),
    )
  }

  deleteSchedule(name: string): Promise<AdminResult> {
    return this.#runOnAll(
      'schedules',
      { name },
      [],
      (op) => deleteSchedule(op, name),
      this.#perNode(undefined),
    )
  }

  /**
   * Moves a topic from the nodes of a replicated cluster into partitions, with all its state, while
   * clients run. Resolves when that is complete, and can be repeated. `nodes` has one entry.
   */
  growTopic(topic: string, options: GrowOptions = {}): Promise<AdminResult<Growth>> {
    return this.#run(
      { topic, options },
      ['partitions', 'maxPauseMs', 'dryRun', 'onProgress'],
      (op) => growTopic(op, topic, options),
    )
  }

  /**
   * Retires an nsqd. Another node takes over its schedules, and the settings, channels and pauses of
   * the topics that only it has. It then refuses publishes, and exits once its backlog is delivered.
   *
   * @param node its HTTP address, as in the results of other methods.
   */
  drainNode(node: string, options: DryRunOptions = {}): Promise<TotalResult<Drained>> {
    return this.#run({ node, options }, ['dryRun'], (op) => drainNode(op, node, options))
  }

  /**
   * Tells discovery that a stopped nsqd will not return, so that calls no longer fail or warn for it. No
   * data is deleted. `nodes` has the servers that knew it.
   *
   * @param node its HTTP address, as in the warning.
   */
  forgetNode(node: string): Promise<AdminResult> {
    return this.#run({ node }, [], (op) => forgetNode(op, node))
  }

  /** The copies that nodes have kept of messages that NATS has lost. `nodes` has one entry per copy. */
  listStrandedCopies(): Promise<AdminResult<StrandedCopy>> {
    return this.#run({}, [], listStranded)
  }

  /** Publishes their pending messages that the cluster lacks, then deletes the copies. After a failure, a repetition continues. */
  deliverStrandedCopies(options: DeliverStrandedOptions = {}): Promise<AdminResult<DeliveredCopy>> {
    return this.#run({ options }, ['copy', 'dryRun'], (op) => deliverStranded(op, options))
  }

  /** Deletes the copy with this name or folder, without delivering it. */
  dropStrandedCopy(copy: string, options: DryRunOptions = {}): Promise<AdminResult<StrandedCopy>> {
    return this.#run({ copy, options }, ['dryRun'], (op) => dropStranded(op, copy, options))
  }

  /** Closes its connections, which fails the calls in progress. An embedded broker stays open. */
  close(): void {
    this.#closing.abort()
    // A failure to connect has already been reported to the call that caused it.
    this.#transport?.then((transport) => transport.close()).catch(() => undefined)
  }

  [Symbol.dispose](): void {
    this.close()
  }

  #perNode(topic: string | undefined, options?: OnOneNode): Reach | undefined {
    return this.#isWholeCluster && options?.node === undefined
      ? { topic, isPerNode: true }
      : undefined
  }

  /** @param searchesPeers whether the operation covers a replicated cluster even without `wholeCluster`. */
  #inTotal(topic: string, searchesPeers = false): Reach | undefined {
    return this.#isWholeCluster || searchesPeers ? { topic, isPerNode: false } : undefined
  }

  /** A search by publish id includes a node's peers, whichever nodes were given. */
  #forId(topic: string, id: string | PublishId): Reach | undefined {
    if (typeof id === 'string') return this.#inTotal(topic)
    return { topic, isPerNode: false, oneRequest: 'search' }
  }

  /** For an operation that coordinates the nodes itself, unless the topic is partitioned. */
  #onEachNode(
    topic: string,
    needsEachNode: NonNullable<Reach['needsEachNode']>,
  ): Reach | undefined {
    return this.#isWholeCluster ? { topic, isPerNode: true, needsEachNode } : undefined
  }

  /** Like `#run`, for work that is incomplete while a node is stopped. */
  #runOnAll<R extends AdminResult>(
    kind: CallKind,
    given: Arguments,
    allowedOptions: readonly ArgumentName[],
    work: (operation: Operation) => Promise<R>,
    reach?: Reach,
    isSettled?: (result: R) => boolean,
  ): Promise<R> {
    return this.#run(
      given,
      allowedOptions,
      (op) =>
        namingDeparted(op, kind, given.topic as string | undefined, () => work(op), isSettled),
      reach,
    )
  }

  async #run<R extends AdminResult>(
    given: Arguments,
    allowedOptions: readonly ArgumentName[],
    work: (operation: Operation) => Promise<R>,
    reach?: Reach,
  ): Promise<R> {
    if (this.#closing.signal.aborted) throw new AdminError('CLOSED', 'this Admin is closed')
    checkArguments(given, allowedOptions)
    this.#transport ??= this.#connect().catch((error: unknown) => {
      this.#transport = undefined
      throw error
    })
    const transport = await this.#transport
    const attempt = (chosen: Transport): Promise<R> =>
      work(new Operation(chosen, this.#isWholeCluster))
    const result = await ((reach && transport.inCluster?.(reach, attempt)) ?? attempt(transport))
    if (result.ok || this.#allowPartial) return result
    const { nodes, failed } = result
    if (nodes.length === 0 && failed.every(({ code }) => code.startsWith('INVALID_'))) {
      invalid(failed[0]!.message)
    }
    if (nodes.length === 0 && failed.every(({ code }) => code === 'TOPIC_PROTECTED')) {
      throw new AdminError('TOPIC_PROTECTED', failed[0]!.message, result)
    }
    throw incomplete(result)
  }
}

function idArgument(id: string | PublishId): Arguments {
  return typeof id === 'object' && id !== null ? { publishId: id.publishId } : { id }
}
