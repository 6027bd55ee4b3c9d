import { namingDeparted } from '../departed.ts'
import { inEveryShard } from '../operations/kept-topics.ts'
import { createTopic, discard, setPaused } from '../operations/lifecycle.ts'
import { stats } from '../operations/stats.ts'
import type {
  AdminResult,
  ChannelSummary,
  DiscardResult,
  DryRunOptions,
  TopicSummary,
  TotalResult,
} from '../types.ts'
import { AdminBase, RUNNER } from './base.ts'

/** The methods of `Admin` that list, create, pause and discard topics. */
export abstract class TopicMethods extends AdminBase {
  /** Depths and counters, per node and in total. */
  stats(
    options: { readonly topic?: string | undefined; readonly channel?: string | undefined } = {},
  ): Promise<TotalResult<{ readonly topics: readonly TopicSummary[] }>> {
    return this[RUNNER].run(
      { options },
      ['topic', 'channel'],
      (op) =>
        namingDeparted(op, 'lists', options.topic, () => stats(op, options.topic, options.channel)),
      this[RUNNER].perNode(options?.topic),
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
    return this[RUNNER].runOnAll(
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
      this[RUNNER].perNode(topic),
    )
  }

  /** Creates the topic on every nsqd that lacks it. */
  createTopic(topic: string): Promise<AdminResult> {
    return this[RUNNER].runOnAll(
      'provision',
      { topic },
      [],
      (op) => createTopic(op, topic),
      this[RUNNER].onEachNode(topic, 'if reachable'),
    )
  }

  /** Holds new messages back from the topic's channels. Publishing continues. */
  pauseTopic(topic: string): Promise<AdminResult> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic },
      [],
      (op) => setPaused(op, 'pause', topic),
      this[RUNNER].perNode(topic),
    )
  }

  unpauseTopic(topic: string): Promise<AdminResult> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic },
      [],
      (op) => setPaused(op, 'unpause', topic),
      this[RUNNER].perNode(topic),
    )
  }

  /** Discards the messages that no channel has received yet. The channels keep their backlogs. */
  emptyTopic(topic: string, options: DryRunOptions = {}): Promise<DiscardResult> {
    return this[RUNNER].runOnAll(
      'alone',
      { topic, options },
      ['dryRun'],
      (op) => inEveryShard(op, topic, () => discard(op, 'empty', options, topic)),
      this[RUNNER].onEachNode(topic, 'unless partitioned'),
    )
  }

  /** Deletes the topic with its channels, history and settings. A queue also loses its dead jobs, records and schedules. */
  deleteTopic(topic: string, options: DryRunOptions = {}): Promise<DiscardResult> {
    return this[RUNNER].runOnAll(
      'repeat',
      { topic, options },
      ['dryRun'],
      (op) => discard(op, 'delete', options, topic),
      this[RUNNER].perNode(topic),
    )
  }
}
