import { checkArguments, plain } from '../arguments.ts'
import type { Declaration, Declared } from '../job-types.ts'
import { incomplete } from '../operation.ts'
import { declare, startDeclared } from '../operations/declare.ts'
import { channelKeys } from '../operations/keys.ts'
import { inEveryShard } from '../operations/kept-topics.ts'
import { discard, setPaused } from '../operations/lifecycle.ts'
import { copyChannel, createChannel, seek } from '../operations/positions.ts'
import type {
  AdminResult,
  ChannelStart,
  CopyOptions,
  CreateChannelOptions,
  DiscardResult,
  DryRunOptions,
  KeyBacklog,
  Position,
  SeekOptions,
  TotalResult,
} from '../types.ts'
import { RUNNER } from './base.ts'
import { TopicMethods } from './topics.ts'

const DECLARE_OPTIONS = [
  'settings',
  'defaults',
  'schedules',
  'from',
  'version',
  'appliedOn',
  'holdForMs',
  'events',
  'isOneLog',
] as const

/** The methods of `Admin` that create, declare, pause, move and discard channels. */
export abstract class ChannelMethods extends TopicMethods {
  /** Without `from`, also creates the topic if necessary and leaves an existing channel as it is. */
  createChannel(
    topic: string,
    channel: string,
    options: CreateChannelOptions = {},
  ): Promise<TotalResult<ChannelStart>> {
    return this[RUNNER].runOnAll(
      options?.from === undefined ? 'provision' : 'alone',
      { topic, channel, options },
      ['from', 'dryRun', 'settings', 'together', 'discard'],
      (op) => {
        const create = (): ReturnType<typeof createChannel> =>
          createChannel(op, topic, channel, plain(options))
        return options.from === undefined ? create() : inEveryShard(op, topic, create)
      },
      this[RUNNER].onEachNode(
        topic,
        options?.from === undefined ? 'if reachable' : 'unless partitioned',
      ),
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
      const started = await this[RUNNER].run(
        given,
        DECLARE_OPTIONS,
        (op) => startDeclared(op, topic, channel, plain(declaration)),
        this[RUNNER].onEachNode(topic, 'if reachable'),
      )
      // Even with `allowPartial`: the declaration would create the channel without its position.
      if (!started.ok) throw incomplete(started)
      if (started.nodes.length > 0) aboutStart = started.warnings
    }
    const attempt = (mayWait: boolean): Promise<TotalResult<Declared>> =>
      this[RUNNER].runOnAll(
        'repeat',
        given,
        DECLARE_OPTIONS,
        (op) => {
          op.warnings.push(...aboutStart)
          return declare(op, topic, channel, plain(declaration), mayWait)
        },
        this[RUNNER].perNode(undefined),
        // An application declares again when a node returns, but does not repeat a hold.
        () => declaration.settings?.['hold_until'] === undefined,
      )
    return this[RUNNER].waitingForRestarts(attempt)
  }

  /** Stops delivery to the channel's consumers. */
  pauseChannel(topic: string, channel: string): Promise<AdminResult> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic, channel },
      [],
      (op) => setPaused(op, 'pause', topic, channel),
      this[RUNNER].perNode(topic),
    )
  }

  unpauseChannel(topic: string, channel: string): Promise<AdminResult> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic, channel },
      [],
      (op) => setPaused(op, 'unpause', topic, channel),
      this[RUNNER].perNode(topic),
    )
  }

  /** Discards the channel's waiting, in-flight and deferred messages. */
  emptyChannel(
    topic: string,
    channel: string,
    options: DryRunOptions = {},
  ): Promise<DiscardResult> {
    return this[RUNNER].runOnAll(
      'alone',
      { topic, channel, options },
      ['dryRun'],
      (op) => inEveryShard(op, topic, () => discard(op, 'empty', options, topic, channel)),
      this[RUNNER].onEachNode(topic, 'unless partitioned'),
    )
  }

  /** Deletes the channel and disconnects its consumers, which create it again if they reconnect. */
  deleteChannel(
    topic: string,
    channel: string,
    options: DryRunOptions = {},
  ): Promise<DiscardResult> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic, channel, options },
      ['dryRun'],
      (op) => discard(op, 'delete', options, topic, channel),
      this[RUNNER].perNode(topic),
    )
  }

  /** Restarts the channel at a position. A seek into the past keeps older unfinished messages, unless `keepUnread` is false. */
  seek(
    topic: string,
    channel: string,
    position: Position,
    options: SeekOptions = {},
  ): Promise<TotalResult<ChannelStart>> {
    return this[RUNNER].runOnAll(
      'alone',
      { topic, channel, position, options },
      ['keepUnread', 'dryRun'],
      (op) => inEveryShard(op, topic, () => seek(op, topic, channel, position, options)),
      this[RUNNER].onEachNode(topic, 'unless partitioned'),
    )
  }

  /** Creates a channel with the same backlog as `source`. @throws {AdminError} `CHANNEL_EXISTS` if the destination has a backlog and `force` is not set. */
  copyChannel(
    topic: string,
    source: string,
    destination: string,
    options: CopyOptions = {},
  ): Promise<TotalResult<ChannelStart>> {
    return this[RUNNER].runOnAll(
      'alone',
      { topic, channel: source, options },
      ['force', 'dryRun'],
      (op) => {
        checkArguments({ channel: destination })
        return copyChannel(op, topic, source, destination, options)
      },
      this[RUNNER].onEachNode(topic, 'unless partitioned'),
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
    return this[RUNNER].run(
      { topic, channel, options },
      ['limit'],
      (op) => channelKeys(op, topic, channel, options.limit),
      this[RUNNER].perNode(topic),
    )
  }
}
