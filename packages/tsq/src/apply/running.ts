// Reads what a cluster has, for a comparison with the topology file or for an export.

import {
  type Admin,
  AdminError,
  type AdminResult,
  type EffectiveSettings,
  type Schedule,
  type TopicSummary,
} from '@tsq/admin/api'
import { isKeptTopic, KEPT } from '@tsq/broker'
import { isEphemeralName } from '@tsq/protocol'

export type NodeSettings = EffectiveSettings & { readonly node: string }

/** Applications and operators change these while they run, so they are not part of a topology. */
const TRANSIENT = new Set(['hold_until', 'rate_nodes'])
const UNKNOWN_CA = /SELF_SIGNED_CERT|UNABLE_TO_VERIFY_LEAF|UNABLE_TO_GET_ISSUER/

/** Calls Admin, collects its warnings, and takes no partial answer for a whole one. */
export class RunningCluster {
  admin: Admin
  readonly warnings = new Set<string>()
  /** The nsqds that have listed their topics. */
  nodes: readonly string[] = []
  /** Whether those nodes replicate. */
  replicates = false
  /** Whether they all have the setting `durability`. */
  hasLevels = false
  /** False if a node that keeps its own topology has stopped, or cannot save it. The warnings name it. */
  isWhole = true
  /** Whether the user has accepted that the changes discard stored data. Otherwise nsqd refuses that. */
  mayDiscard = false
  /** What the checks have found out for the reader of the plan. */
  readonly notes = new Set<string>()
  /** Without a login, a node that answers at all has no permissions to check. */
  readonly hasLogin: boolean

  /** @param admin with `allowPartial`. */
  constructor(admin: Admin, hasLogin = true) {
    this.admin = admin
    this.hasLogin = hasLogin
  }

  /** @param harmless the codes of failures that leave nothing to do. @throws if a node has failed otherwise. */
  async complete<R extends AdminResult>(call: Promise<R>, ...harmless: string[]): Promise<R> {
    const result = await call
    for (const text of result.warnings) this.warnings.add(text)
    const isUnsaved = result.nodes.some((one) =>
      (one as Partial<EffectiveSettings>).warningCodes?.includes('SETTINGS_UNSAVED'),
    )
    if (result.departed !== undefined || isUnsaved) this.isWhole = false
    const failed = result.failed.filter(({ code }) => !harmless.includes(code))
    if (failed.length === 0) return result
    const reasons = Array.from(
      Map.groupBy(failed, ({ message }) => message),
      ([message, group]) =>
        `${group.map(({ kind, node }) => `${kind} ${node}`).join(', ')} failed: ${message}`,
    )
    if (failed.some(({ code }) => code === 'AUTH_FIRST'))
      reasons.push('give a login with --nsqd-secret-file')
    if (failed.some(({ message }) => UNKNOWN_CA.test(message)))
      reasons.push("give nsqd's CA with --nsqd-tls-root-ca-file")
    throw new Error(reasons.join('; '))
  }

  /** The durable topics with their durable channels. */
  async topics(): Promise<TopicSummary[]> {
    const {
      topics,
      nodes,
      replicates = false,
      hasLevels = false,
    } = await this.complete(this.admin.listTopics())
    if (nodes.length === 0) throw new Error('no nsqd was found')
    this.nodes = nodes.map(({ node }) => node)
    this.replicates = replicates
    this.hasLevels = hasLevels
    return topics.filter(isDurable).map(withDurableChannels)
  }

  /** One of them, without reading the others. Undefined if no node has it. */
  async topic(topic: string): Promise<TopicSummary | undefined> {
    try {
      return (await this.complete(this.admin.stats({ topic }))).topics.map(withDurableChannels)[0]
    } catch (error) {
      if (error instanceof AdminError && error.code === 'TOPIC_NOT_FOUND') return undefined
      throw error
    }
  }

  async settings(topic: string, channel?: string): Promise<AdminResult<EffectiveSettings>> {
    const { admin } = this
    const result = await this.complete(
      channel === undefined ? admin.topicSettings(topic) : admin.channelSettings(topic, channel),
    )
    const damaged = result.nodes.find((one) => one.damaged)
    if (damaged === undefined) return result
    throw new Error(`${damaged.node}: topic ${topic}: ${damaged.warnings.join('; ')}`)
  }

  async schedules(): Promise<readonly Schedule[]> {
    return (await this.complete(this.admin.listSchedules())).schedules
  }

  /** With `--http-auth`, a list of schedules lacks their bodies. */
  async withBody(schedule: Schedule): Promise<Schedule> {
    return schedule.body === undefined
      ? this.complete(this.admin.schedule(schedule.name))
      : schedule
  }
}

function isDurable({ name }: { readonly name: string }): boolean {
  return !isEphemeralName(name)
}

function withDurableChannels(topic: TopicSummary): TopicSummary {
  return { ...topic, channels: topic.channels.filter(isDurable) }
}

/** Whether nsqd itself creates this topic or channel, for dead letters or records. */
export function isAutomatic(topic: string, channel: string = KEPT): boolean {
  return isKeptTopic(topic) && channel === KEPT
}

/** The lasting overrides of a topic or channel that one party has set, sorted by name. */
export function overridesOf(
  { own, declared = [] }: EffectiveSettings,
  setBy: 'operator' | 'application',
): [name: string, value: string][] {
  return Object.keys(own)
    .filter((name) => !TRANSIENT.has(name) && declared.includes(name) === (setBy === 'application'))
    .toSorted()
    .map((name) => [name, own[name]!])
}
