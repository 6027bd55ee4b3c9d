// What a change of settings would discard on all nodes that it reaches. Routes refuse such a change, and
// declarations leave it out. See docs/dev/changes.md#settings-that-discard.

import { isLimitSetting, mergePreviews } from '@tsq/admin/merging'
import type { ResponseBody } from '@tsq/admin/responses'
import {
  type Broker,
  previewChange,
  previewFilter,
  type SettingsChange,
  type Tightening,
  tightenedOfChannel,
  tightenedOfTopic,
  TimeSlicer,
  type TopicSettings,
} from '@tsq/broker'
import { channelIn, type Replication } from '@tsq/cluster'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import type { Values } from './merge.ts'
import { previewOnPeers } from './peer-previews.ts'

type Preview = ResponseBody<'Settings'>
type Discard = NonNullable<Preview['discards']>[number]

export interface DiscardHost {
  readonly broker: Broker
  /** Shares the event loop with the node's other long work. */
  readonly slicer?: TimeSlicer
  readonly replication?: Replication | undefined
}

export interface Proposal {
  readonly topic: TopicName
  readonly change: SettingsChange
  /** Whether the catalog takes it to the other nodes. */
  readonly isShared: boolean
  /** Whether the caller may learn what a channel's messages contain. The count for a filter shows that. */
  readonly mayRead: (channel: ChannelName) => boolean
}

/** What one limit would discard. */
export interface Loss extends Discard {
  /** Why it could not be counted, if so. */
  readonly doubt?: string
}

/** Whether a change may discard anything. Most cannot, and need not wait for {@link lossesOf}. */
export function namesLimit({ topic, channels }: SettingsChange): boolean {
  return [topic, ...channels.values()].some((values) => Object.keys(values).some(isLimitSetting))
}

/** Empty only if nothing stored is discarded. Changes nothing. */
export function lossesOf(host: DiscardHost, proposal: Proposal): Promise<Loss[]> {
  return new LossCount(host, proposal).run()
}

class LossCount {
  readonly #host: DiscardHost
  readonly #slicer: TimeSlicer
  readonly #proposal: Proposal
  readonly #before: TopicSettings
  readonly #after: TopicSettings
  /** The parts of the topic that no node has answered for. */
  readonly #gaps = new Set<string>()
  #isOnPeers = false

  constructor(host: DiscardHost, proposal: Proposal) {
    const { topic, change } = proposal
    this.#host = host
    this.#slicer = host.slicer ?? new TimeSlicer(host.broker.clock)
    this.#proposal = proposal
    this.#before = host.broker.settingsOf(topic)
    this.#after = this.#before.withChanges(change.topic, change.channels)
  }

  async run(): Promise<Loss[]> {
    const { change, mayRead } = this.#proposal
    const unreadable = [...change.channels.keys()].filter(
      (name) => !mayRead(name) && this.#tightenedIn(name).includes('filter'),
    )
    const losses: Loss[] = (await this.#count()).filter(({ setting, channel }) =>
      // The filter of a topic's first channel selects what that channel gets. It changes no setting.
      setting === 'filter' ? channel && !unreadable.includes(channel as ChannelName) : true,
    )
    for (const channel of unreadable) {
      if (!(await this.#hasBacklog(channel))) continue
      const doubt = 'counting needs the permission "subscribe_only"'
      losses.push({ setting: 'filter', channel, count: 0, unchecked: 0, doubt })
    }
    if (losses.length > 0 || this.#gaps.size === 0) return losses
    const doubt = [...this.#gaps].join('; ')
    return this.#tightened().map((one) => ({ ...one, count: 0, unchecked: 0, doubt }))
  }

  async #count(): Promise<Discard[]> {
    const { broker } = this.#host
    const { topic: name, change } = this.#proposal
    const topic = broker.find(name)
    const channels = [...change.channels].map(([one, values]) => [one, limitsIn(values)] as const)
    const body = { ...limitsIn(change.topic), channels: Object.fromEntries(channels) }
    const [here, others] = await Promise.all([
      topic && this.#slicer.run(previewChange(broker, topic, change, broker.clock, false)),
      this.#askPeers({ with_channels: 'true' }, body),
    ])
    return mergePreviews([{ discards: here?.discards ?? [] }, ...others]).discards
  }

  async #hasBacklog(channel: ChannelName): Promise<boolean> {
    const { broker } = this.#host
    const topic = broker.find(this.#proposal.topic)
    const here = topic && (await this.#slicer.run(previewFilter(topic, channel, [], broker.clock)))
    const others = await this.#askPeers({ channel }, {})
    return [here, ...others.map(({ preview }) => preview)].some((one) => (one?.waiting ?? 0) > 0)
  }

  /** The previews of the other nodes that have the topic. */
  async #askPeers(params: Readonly<Record<string, string>>, body: object): Promise<Preview[]> {
    const { topic, isShared } = this.#proposal
    if (!isShared) return []
    const { previews, gaps } = await previewOnPeers(this.#host.replication, topic, params, body)
    this.#isOnPeers ||= previews.length > 0
    for (const gap of gaps) this.#gaps.add(gap)
    return previews
  }

  /** The limits that become stricter for what is known to exist. */
  #tightened(): Tightening[] {
    const { broker, replication } = this.#host
    const topic = broker.find(this.#proposal.topic)
    const entry = replication?.coordinator?.catalog.get(this.#proposal.topic)
    const inCatalog = (entry?.channels ?? []).filter(({ name }) => channelIn(entry, name))
    const channels = [
      ...new Set([...(topic?.channels.keys() ?? []), ...inCatalog.map(({ name }) => name)]),
    ].filter((name) => !isEphemeralName(name))
    const exists = topic !== undefined || entry?.created !== undefined || this.#isOnPeers
    const ofTopic = [
      ...tightenedOfTopic(this.#before.forTopic(), this.#after.forTopic()),
      ...(exists && channels.length === 0 ? this.#tightenedIn(undefined) : []),
    ]
    return [
      ...ofTopic.map((setting) => ({ setting })),
      ...channels.flatMap((channel) =>
        this.#tightenedIn(channel).map((setting) => ({ setting, channel })),
      ),
    ]
  }

  #tightenedIn(channel: ChannelName | undefined): Tightening['setting'][] {
    return tightenedOfChannel(this.#before.forChannel(channel), this.#after.forChannel(channel))
  }
}

function limitsIn(values: Values): Values {
  return Object.fromEntries(Object.entries(values).filter(([name]) => isLimitSetting(name)))
}
