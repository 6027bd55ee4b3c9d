import {
  type Broker,
  CHANNEL_SETTINGS,
  DECLARED,
  decodeDeclared,
  encodeDeclared,
  type Topic,
} from '@tsq/broker'
import {
  ChangeOutdated,
  ChangeRefused,
  channelIn,
  FIXED_SETTINGS,
  type Replication,
} from '@tsq/cluster'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import type { Schedules } from '../schedules/schedules.ts'
import { merge, type Values, type Wanted } from './merge.ts'
import { declareSchedules, type WantedSchedules } from './schedules.ts'

/** How often a change is planned again because another node has changed the topic. */
const MAX_ATTEMPTS = 10

interface DeclarationHost {
  readonly broker: Broker
  readonly replication?: Replication | undefined
}

/** Applies one declaration of a channel: through the catalog if the topic is replicated, and otherwise to this node. */
export class Declaration {
  isChanged = false
  readonly warnings: string[] = []
  readonly #host: DeclarationHost
  readonly #name: TopicName
  readonly #channel: ChannelName
  readonly #isReplicated: boolean

  constructor(host: DeclarationHost, topic: TopicName, channel: ChannelName) {
    this.#host = host
    this.#name = topic
    this.#channel = channel
    this.#isReplicated = host.replication?.isReplicated(topic) === true
  }

  /** Not cached, because the topic may be deleted or reopened while a change is written. */
  get topic(): Topic {
    return this.#host.broker.topic(this.#name)
  }

  /** Tells the topic from a deleted one of its name. The catalog's is the same on all nodes. */
  get incarnation(): string {
    if (!this.#isReplicated) return `node.${this.topic.own.epoch}`
    const entry = this.#host.replication!.coordinator?.catalog.get(this.#name)
    return `catalog.${channelIn(entry, this.#channel)?.created ?? 0}`
  }

  /** Whether an earlier declaration of the channel is in effect. */
  get isPresent(): boolean {
    const { settings, channels } = this.topic
    return (
      settings.isDeclared &&
      channels.has(this.#channel) &&
      settings.view(this.#channel).own[DECLARED] !== undefined
    )
  }

  /** Also creates the channel. */
  async applySettings(given: Wanted): Promise<void> {
    if (!this.#isReplicated && given.settings['partitions'])
      this.warnings.push('partitions is not applied: the topic is not replicated')
    // A default must not partition a queue that is in use.
    const { isDeclared, isPartitioned } = this.topic.settings
    const mayPartition =
      this.#isReplicated && (!isDeclared || isPartitioned || 'partitions' in given.settings)
    const wanted = select(given, (name) => name !== 'partitions' || mayPartition)
    // Jobs are accepted once the topic has its settings, and would otherwise reach only its other channels.
    if (!isDeclared && (this.#isReplicated || this.topic.channels.size > 0))
      await this.#write(this.#channel, () => ({ change: {}, warnings: [] }))
    const wantsPartitions = Boolean(wanted.settings['partitions'] ?? wanted.defaults['partitions'])
    // Partitions are chosen by the topic's key.
    const isForChannel = (name: string): boolean =>
      name === 'order_by'
        ? !wantsPartitions && !this.topic.settings.isPartitioned
        : CHANNEL_SETTINGS.some((row) => row.name === name)
    await this.#write(undefined, ({ settings }) => {
      const view = settings.view()
      if (settings.isPartitioned)
        this.#checkOrder(wanted.settings['order_by'], view.settings['order_by'])
      return merge(
        select(wanted, (name) => !isForChannel(name)),
        {
          own: view.own,
          inherited: (name) => settings.configured(name),
          fixed: (name) =>
            settings.isPartitioned && FIXED_SETTINGS.includes(name)
              ? view.settings[name]
              : undefined,
        },
      )
    })
    await this.#write(this.#channel, ({ settings }) => {
      const ofTopic = settings.view().own
      return merge(select(wanted, isForChannel), {
        own: settings.view(this.#channel).own,
        inherited: (name) => ofTopic[name] ?? settings.configured(name),
        fixed: () => undefined,
      })
    })
    const { settings } = this.topic
    if (
      this.#isReplicated &&
      settings.isDeclared &&
      !settings.isPartitioned &&
      !('partitions' in given.settings)
    )
      this.warnings.push(
        `the topic is not partitioned, so ids and order hold on each node only, and workers must connect to every node. ` +
          `While no job is pending, run "tsq topic set ${this.#name} partitions=6 order_by=${settings.view(this.#channel).settings['order_by']}"; that frees the ids of finished jobs`,
      )
  }

  /** An application that needs an order must not run without it. @throws {ChangeRefused} */
  #checkOrder(wanted: Values[string] | undefined, fixed: Values[string] | undefined): void {
    if (!wanted || wanted === 'off' || wanted === fixed) return
    throw new ChangeRefused(
      `order_by: ${this.#name} was partitioned with order_by=${fixed}, which cannot change to ${wanted}; give every instance the same order, and delete the topic or use a new name`,
    )
  }

  async applySchedules(schedules: Schedules, wanted: WantedSchedules): Promise<void> {
    const read = (): Values => decodeDeclared(this.topic.settings.view(this.#channel).own[DECLARED])
    const changes = declareSchedules(schedules, this.#name, wanted, read(), this.warnings)
    for await (const [key, fingerprint] of changes) {
      await this.#write(this.#channel, () => {
        const { [key]: _, ...others } = read()
        const declared = fingerprint === undefined ? others : { ...others, [key]: fingerprint }
        return { change: { [DECLARED]: encodeDeclared(declared) }, warnings: [] }
      })
    }
  }

  async #write(
    channel: ChannelName | undefined,
    plan: (topic: Topic) => ReturnType<typeof merge>,
  ): Promise<void> {
    const isShared = this.#isReplicated && !isEphemeralName(channel ?? '')
    for (let attempt = 1; ; attempt++) {
      const { change, warnings } = plan(this.topic)
      try {
        if (isShared) await this.#writeCatalog(channel, change)
        else this.#writeLocally(channel, change)
        this.warnings.push(...warnings)
        return
      } catch (error) {
        if (!(error instanceof ChangeOutdated) || attempt === MAX_ATTEMPTS) throw error
      }
    }
  }

  async #writeCatalog(channel: ChannelName | undefined, values: Values): Promise<void> {
    const { coordinator } = this.#host.replication!
    if (coordinator === undefined) throw new Error('this nsqd has not reached NATS yet')
    const entry = coordinator.catalog.get(this.#name)
    const isMissing = channel !== undefined && channelIn(entry, channel) === undefined
    if (isMissing || Object.keys(values).length > 0) {
      const ifVersion = entry?.version ?? 0
      await coordinator.operations.change(
        this.#name,
        { kind: 'set', channel, values },
        { ifVersion },
      )
      this.isChanged = true
    }
    // It may have been deleted on this node alone.
    if (channel !== undefined && this.topic.router === undefined) this.topic.channel(channel)
  }

  #writeLocally(channel: ChannelName | undefined, values: Values): void {
    const { topic } = this
    if (channel !== undefined && !topic.channels.has(channel)) {
      topic.channel(channel)
      this.isChanged = true
    }
    if (Object.keys(values).length > 0) {
      topic.changeSettings(values, channel)
      this.isChanged = true
    }
    const { settingsError } = topic.own.saver
    if (settingsError !== undefined) throw settingsError
  }
}

function select({ settings, defaults }: Wanted, isSelected: (name: string) => boolean): Wanted {
  const of = (values: Values): Values =>
    Object.fromEntries(Object.entries(values).filter(([name]) => isSelected(name)))
  return { settings: of(settings), defaults: of(defaults) }
}
