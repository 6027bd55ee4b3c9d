import type { TakenIds } from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'

import type { SessionAuth } from '../auth/session-auth.ts'
import type { NsqdOptions } from '../options/options.ts'
import type { PublishCommand } from './commands/publishing.ts'
import type { Identity } from './identify/identity.ts'
import type { MpubWalk } from './mpub-walk.ts'
import type { PublishTargets } from './publish-targets.ts'
import type { SessionSubscriber } from './session-subscriber.ts'
import type { Transport, Upgrades } from './transport.ts'
import type { GivenPosition } from '../positions.ts'

/** NSQ's client states, which decide the commands that a client may send. `/stats` shows them. */
export type SessionState = 'init' | 'subscribed' | 'closing'

/** The part of a session that command handlers use. `Session` implements and documents it. */
export interface CommandContext {
  readonly options: NsqdOptions
  readonly state: SessionState
  readonly identity: Identity
  readonly auth: SessionAuth | undefined
  readonly subscriber: SessionSubscriber
  readonly publishTargets: PublishTargets
  readonly mpubWalk: MpubWalk
  readonly layers: Pick<Transport, 'tls' | 'compression' | 'offersTls'>
  readonly heartbeatIntervalMs: number
  readonly wallMs: number
  /** The `max_delay` of a topic, which need not exist. */
  maxDelayOf(topic: string): number
  /** Returns false if the command must wait. */
  admitJob(topic: string, source: Buffer, start: number, end: number): boolean
  /** Returns false if the command must wait. @throws {HeaderError} if the topic has no use for a key. */
  admitKey(topic: string): boolean
  /**
   * Ends the session and hands its connection to the cluster layer, because the peer is another
   * nsqd. Returns false if the connection remains a client's.
   */
  handOverToCluster(): boolean
  identify(identity: Identity, bytes: number): void
  upgrade(response: Buffer, upgrades: Upgrades): void
  /** Returns undefined if the command must wait. */
  subscribe(
    topicName: TopicName,
    channelName: ChannelName,
    from?: GivenPosition,
  ): SubscriptionReport | undefined
  beginClosing(): void
  reply(frame: Buffer): void
  replyError(text: Buffer): void
  replyWhenAcked(command: PublishCommand, from?: number, receipt?: () => Buffer): void
  replyUnlessTaken(command: PublishCommand, from: number, taken: TakenIds): void
}

/** What a consumer can ask to be told about its subscription. */
export interface SubscriptionReport {
  /** Whether the channel now exists for the whole cluster, as that of a partitioned topic does. */
  readonly cluster: boolean
  /** Whether the channel lacks messages that `from` asks for. */
  readonly missed: boolean
}
