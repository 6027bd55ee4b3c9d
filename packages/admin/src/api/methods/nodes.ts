import { plain } from '../arguments.ts'
import { drainNode } from '../operations/drain.ts'
import { forgetNode } from '../operations/forget.ts'
import { type GrowOptions, type Growth, growTopic } from '../operations/grow.ts'
import { deliverStranded, dropStranded, listStranded } from '../operations/stranded.ts'
import type {
  AdminResult,
  DeliveredCopy,
  DeliverStrandedOptions,
  Drained,
  DryRunOptions,
  StrandedCopy,
  TotalResult,
} from '../types.ts'
import { RUNNER } from './base.ts'
import { ScheduleMethods } from './schedules.ts'

/** The methods of `Admin` that grow a cluster, retire its nodes and recover their copies. */
export abstract class NodeMethods extends ScheduleMethods {
  /**
   * Resolves once all logs of a replicated topic have moved to its leader. The nodes do that by
   * themselves, and this starts it at once. It can be repeated. `nodes` has one entry.
   */
  growTopic(topic: string, options: GrowOptions = {}): Promise<AdminResult<Growth>> {
    return this[RUNNER].run(
      { topic, options },
      ['partitions', 'maxPauseMs', 'dryRun', 'onProgress'],
      (op) => growTopic(op, topic, plain(options)),
    )
  }

  /**
   * Retires an nsqd. Another node takes over its schedules, and the settings, channels and pauses of
   * the topics that only it has. It then refuses publishes, and exits once its backlog is delivered.
   *
   * @param node its HTTP address, as in the results of other methods.
   */
  drainNode(node: string, options: DryRunOptions = {}): Promise<TotalResult<Drained>> {
    return this[RUNNER].run({ node, options }, ['dryRun'], (op) => drainNode(op, node, options))
  }

  /**
   * Tells discovery that a stopped nsqd will not return, so that calls no longer fail or warn for it. No
   * data is deleted. `nodes` has the servers that knew it.
   *
   * @param node its HTTP address, as in the warning.
   */
  forgetNode(node: string): Promise<AdminResult> {
    return this[RUNNER].run({ node }, [], (op) => forgetNode(op, node))
  }

  /** The copies that nodes have kept of messages that NATS has lost. `nodes` has one entry per copy. */
  listStrandedCopies(): Promise<AdminResult<StrandedCopy>> {
    return this[RUNNER].run({}, [], listStranded)
  }

  /** Publishes their pending messages that the cluster lacks, then deletes the copies. After a failure, a repetition continues. */
  deliverStrandedCopies(options: DeliverStrandedOptions = {}): Promise<AdminResult<DeliveredCopy>> {
    return this[RUNNER].run({ options }, ['copy', 'dryRun'], (op) => deliverStranded(op, options))
  }

  /** Deletes the copy with this name or folder, without delivering it. */
  dropStrandedCopy(copy: string, options: DryRunOptions = {}): Promise<AdminResult<StrandedCopy>> {
    return this[RUNNER].run({ copy, options }, ['dryRun'], (op) => dropStranded(op, copy, options))
  }
}
