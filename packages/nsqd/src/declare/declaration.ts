import {
  coversFilter,
  DECLARED,
  decodeDeclared,
  encodeDeclared,
  filterOf,
  formatFilter,
  splitDeclared,
  type Topic,
  uniteFilters,
} from '@tsq/broker'
import {
  ChangeOutdated,
  ChangeRefused,
  ResizeFailed,
  StillCopying,
  channelIn,
  fixedSettings,
  KEY_SETTINGS,
  impliedIn,
  joinedEpochs,
} from '@tsq/cluster'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import { hasSchedulesInLog, withSchedulesInLog } from '../schedules/declared/values.ts'
import type { ScheduleDirectory } from '../schedules/directory.ts'
import { untrackedIdWarning } from '../schedules/headers.ts'
import { type DeclaredLoss, declaredLosses } from './declared-losses.ts'
import { DeclaredRecord, INITIAL, withInitial } from './declared-record.ts'
import type { DiscardHost } from './discarding.ts'
import { areOfQueue, WHOLE_QUEUE } from './implied.ts'
import { checkKeyFields } from './key-check.ts'
import { merge, type Scope, type Values, type Wanted } from './merge.ts'
import { renewSchedules } from './renewal.ts'
import { declareSchedules, type ScheduleOwner, type WantedSchedules } from './schedules.ts'
import { isForChannel, isForTopic, select } from './scopes.ts'
import { HIGHEST, isVersioned, SCHEDULES, versionOf, withVersion } from './versions.ts'
import { widensFilter } from './widening.ts'

/** How often a change is planned again because another node has changed the topic. */
const MAX_ATTEMPTS = 10

/** What a declaration does to a setting or a schedule. */
interface Effect {
  /** Such as `changed rate from 9 to 5`. */
  readonly text: string
  /** False for an addition. */
  readonly replaces: boolean
}

interface Plan {
  readonly change: Values
  readonly warnings: readonly string[]
  /** What it does to each setting of earlier declarations. */
  readonly effects?: Readonly<Record<string, Effect>>
}

/** Whether an application has declared the topic as a queue. An operator's `track_ids` alone does not show that. */
export function isDeclaredQueue({ settings }: Topic): boolean {
  if (settings.isDamaged) return true
  const { own, channels } = settings.view()
  return settings.isDeclared && [own, ...Object.values(channels)].some((one) => DECLARED in one)
}

/** Applies one declaration of a channel: through the catalog if the topic is replicated, and otherwise to this node. */
export class Declaration {
  isChanged = false
  widensFilter = false
  /** Whether the application may subscribe to the channel, and so learn what a filter skips. */
  mayRead = true
  readonly warnings: string[] = []
  readonly #host: DiscardHost
  readonly #name: TopicName
  readonly #channel: ChannelName
  readonly #version: number
  readonly #stored: DeclaredRecord
  /** The declared values before this declaration, if one was in effect. */
  #earlier: Values | undefined
  /** Whether any channel had declared a setting of the topic before this declaration. */
  #wasTopicDeclared = false
  /** Whether `partitions` is more than a default. Only then does a later declaration try it again. */
  #statesPartitions = false
  #isOfQueue = false
  /** Whether it makes the topic a queue. See docs/dev/delivery.md#the-backlog-of-the-first-channel. */
  #isOfFirstQueue = false
  /** The incarnation that the client has named, if this node did not know it at first. */
  #unknownIncarnation: string | undefined
  /** Whether a write has shown that the declaration is a repeat after all. */
  #wasRepeat = false

  /** @param version of the application; 0 if it gives none. */
  constructor(host: DiscardHost, topic: TopicName, channel: ChannelName, version = 0) {
    this.#version = version
    this.#host = host
    this.#name = topic
    this.#channel = channel
    this.#stored = new DeclaredRecord(() => this.topic, channel)
  }

  get #isReplicated(): boolean {
    return this.#host.replication?.isReplicated(this.#name) === true
  }

  /** Not cached, because the topic may be deleted or reopened while a change is written. */
  get topic(): Topic {
    return this.#host.broker.topic(this.#name)
  }

  /** Distinguishes the topic from a deleted one of its name. The catalog's is the same on all nodes. */
  get incarnation(): string {
    if (!this.#isReplicated) return `node.${this.topic.own.epoch}`
    const entry = this.#host.replication!.coordinator?.catalog.get(this.#name)
    return `catalog.${channelIn(entry, this.#channel)?.created ?? 0}`
  }

  /**
   * Whether the declaration repeats one that is still in effect, and so must change nothing. A new node
   * may learn that only at a write, from the catalog. Nothing is changed from then on.
   *
   * @param incarnation from the response to the client's earlier declaration.
   */
  checkRepeat(incarnation: string | undefined): boolean {
    if (this.#continues(incarnation)) return this.#isPresent
    this.#unknownIncarnation = incarnation
    return false
  }

  /** This declaration's own record of the channel also makes it true, so ask before that is written. */
  get #isLateRepeat(): boolean {
    return this.#continues(this.#unknownIncarnation) && this.#isPresent
  }

  /** Whether the topic is still the one that had this incarnation. It stays so when its node joins a cluster. */
  #continues(incarnation: string | undefined): boolean {
    if (incarnation === this.incarnation) return true
    const entry = this.#host.replication?.coordinator?.catalog.get(this.#name)
    return (
      entry !== undefined && joinedEpochs(entry).some((epoch) => incarnation === `node.${epoch}`)
    )
  }

  /** Whether an earlier declaration of the channel is in effect. */
  get #isPresent(): boolean {
    return this.topic.settings.isDeclared && this.#stored.exists
  }

  #veto(name: string): string | undefined {
    return this.#stored.veto(name, this.#version)
  }

  /** @param names what this declaration states. */
  #recordVersion(names: readonly string[]): Promise<void> {
    return this.#record(() => withVersion(this.#stored.values, names, this.#version))
  }

  /** Stores the result of `edit`, which runs again if another node has changed the values. */
  #record(edit: (declared: Values) => Values): Promise<void> {
    return this.#write(this.#channel, () => {
      const encoded = encodeDeclared(edit(this.#stored.values))
      const isSame = encoded === encodeDeclared(this.#stored.values)
      return { change: isSame ? {} : { [DECLARED]: encoded }, warnings: [] }
    })
  }

  /** Without a higher version, nsqd cannot distinguish a deploy from old code that undoes one. */
  #report(name: string, { text, replaces }: Effect): void {
    if (this.#earlier === undefined && !(this.#wasTopicDeclared && isForTopic(name))) return
    const isNewer =
      this.#version >
      Math.max(versionOf(this.#earlier ?? {}, name), this.#stored.highestOfOthers(name).version)
    const level = isNewer || !replaces ? 'info' : 'warn'
    this.topic.logger[level](`channel(${this.#channel}): a declaration has ${text}`)
    if (level === 'info') return
    this.warnings.push(
      `this declaration has ${text}. That is expected, once, if you have just changed the code. To keep older code from undoing a change, give the newer code a higher version`,
    )
  }

  #merge(wanted: Wanted, scope: Scope): Plan {
    if (this.#isLateRepeat) return { change: {}, warnings: [] }
    const { settings } = select(wanted, (name) => this.#veto(name) === undefined)
    const { change, warnings } = merge({ ...wanted, settings }, scope)
    const effects: Record<string, Effect> = {}
    for (const [name, value] of Object.entries(merge(wanted, scope).change)) {
      if (!Object.hasOwn(wanted.settings, name) || !isVersioned(name)) continue
      const veto = this.#veto(name)
      const before = scope.own[name]
      const text = `changed ${name} from ${before ?? 'unset'} to ${value ?? 'unset'}`
      if (veto === undefined) effects[name] = { text, replaces: before !== undefined }
      else warnings.push(`${name}=${wanted.settings[name]} is not applied: ${veto}`)
    }
    return { change, warnings, effects }
  }

  /**
   * A narrower filter discards messages, and old code that restarts during a deploy would declare one.
   * So unless this declaration is known to be newer, the channel keeps what it gets so far.
   */
  #withoutNarrowing(wanted: Wanted): [Wanted, warnings: string[]] {
    const isFirst = this.#stored.values['filter'] === undefined
    const stated = wanted.settings['filter']
    if (stated === undefined && !isFirst) return [wanted, []]
    // A withdrawn filter stays declared as none, or that of old code would count as the first.
    const given = stated ?? wanted.defaults['filter'] ?? (isFirst ? undefined : formatFilter([]))
    if (!given || this.#veto('filter') !== undefined) return [wanted, []]
    const { filter: current, isProtected } = this.topic.settings.forChannel(this.#channel)
    const isNarrower = !coversFilter(filterOf(given), current)
    if (isFirst) {
      // A new channel of a protected topic must get its filter.
      const isEstablished =
        this.#earlier !== undefined || 'protected' in this.topic.settings.view(this.#channel).own
      if (!isNarrower || !isProtected || !isEstablished) return [wanted, []]
      const warning = `filter=${given} is not applied: the channel is protected`
      return [select(wanted, (name) => name !== 'filter'), [warning]]
    }
    if (!isNarrower || (this.#version > versionOf(this.#stored.values, 'filter') && !isProtected))
      return [{ ...wanted, settings: { ...wanted.settings, filter: given } }, []]
    const filter = formatFilter(uniteFilters(current, filterOf(given)))
    const reason = isProtected ? 'the channel is protected' : 'that needs a higher version'
    const warning = `filter=${given} would skip messages that the channel gets so far, but ${reason}. It is declared as filter=${filter}`
    return [{ ...wanted, settings: { ...wanted.settings, filter } }, [warning]]
  }

  /** The overrides with which to create the channel, so that it has them before this declaration is applied. */
  initialValues(given: Wanted): Values {
    this.#isOfQueue ||= areOfQueue(given.settings)
    const ordersTopic = this.#ordersTopic(given)
    const { change } = this.#planChannel(select(given, (name) => isForChannel(name, ordersTopic)))
    if (!(DECLARED in change)) return change
    return {
      ...change,
      [DECLARED]: encodeDeclared({ ...decodeDeclared(change[DECLARED]), [INITIAL]: 1 }),
    }
  }

  /** A channel of events is marked even without values, because the mark tells every node that it shares the first backlog. */
  #valuesAtCreation(wanted: Wanted): Values {
    const values = this.initialValues(wanted)
    if (this.#isOfQueue || !this.#isReplicated || DECLARED in values) return values
    return { ...values, [DECLARED]: encodeDeclared({ ...this.#stored.values, [INITIAL]: 1 }) }
  }

  get #count(): number {
    return this.topic.settings.forTopic().partitions
  }

  #fixesKeys(count: number): boolean {
    return this.#host.replication?.coordinator?.operations.fixesKeys(count) ?? count > 1
  }

  /**
   * Whether the declaration gives several partitions to a topic that has one. It does that only once,
   * so that an operator can go back.
   */
  #raisesCount({ settings }: Wanted): boolean {
    const { topic } = this
    if (this.#count !== 1 || !(Number(settings['partitions']) > 1)) return false
    const earlier = decodeDeclared(topic.settings.view().own[DECLARED])['partitions']
    return !(Number(earlier) > 1) && !this.#isOfQueue && !isDeclaredQueue(topic)
  }

  /** Whether the declared order belongs to the topic, because its key chooses among the partitions. */
  #ordersTopic(wanted: Wanted): boolean {
    const asked = Number(wanted.settings['partitions'] ?? wanted.defaults['partitions'] ?? 0)
    if (this.#count === 0) return this.#isReplicated && this.#fixesKeys(asked)
    if (this.#count > 1 || this.#raisesCount(wanted)) return true
    const own = this.topic.settings.view(this.#channel).own['order_by'] ?? 'off'
    return own === 'off' && this.#fixesKeys(1)
  }

  /** A default must not partition a queue that is in use. */
  get #mayPartition(): boolean {
    const { topic } = this
    return (
      this.#isReplicated &&
      (this.#statesPartitions || topic.settings.isPartitioned || !isDeclaredQueue(topic))
    )
  }

  /** Whether a declaration wants the order of a partitioned topic, from which its channel is exempt. */
  #lacksOrder(wanted: Wanted): boolean {
    const { settings } = this.topic
    const isWanted = (wanted.settings['order_by'] ?? 'off') !== 'off'
    return (
      isWanted && settings.isPartitioned && settings.view(this.#channel).own['order_by'] === 'off'
    )
  }

  /** The channel's overrides that an operator or a declaration has chosen, without those that partitioning has added. */
  get #chosenOverrides(): Values {
    const { own } = this.topic.settings.view(this.#channel)
    const entry = this.#host.replication?.coordinator?.catalog.get(this.#name)
    const implied = impliedIn(channelIn(entry, this.#channel))
    return Object.fromEntries(Object.entries(own).filter(([name]) => !implied.includes(name)))
  }

  /** An ephemeral channel belongs to one node, so the node that counts for the cluster would not know it. */
  #withRateScope(wanted: Wanted): Wanted {
    if (!this.#isOfQueue || isEphemeralName(this.#channel)) return wanted
    return { ...wanted, implied: { ...wanted.implied, ...WHOLE_QUEUE } }
  }

  #planTopic(wanted: Wanted): Plan {
    const { settings } = this.topic
    const view = settings.view()
    const ordersTopic = this.#ordersTopic(wanted)
    const hasFixedKeys = this.#fixesKeys(this.#count)
    if (hasFixedKeys && ordersTopic)
      this.#checkOrder(wanted.settings['order_by'], view.settings['order_by'])
    const raisesCount = this.#raisesCount(wanted)
    const fixed = [
      ...fixedSettings(raisesCount ? 0 : this.#count),
      ...(hasFixedKeys ? KEY_SETTINGS : []),
    ]
    const { partitions: _, ...withoutCount } = view.own
    return this.#merge(
      select(wanted, (name) => !isForChannel(name, ordersTopic)),
      {
        own: raisesCount ? withoutCount : view.own,
        inherited: (name) => settings.configured(name),
        fixed: (name) => (fixed.includes(name) ? view.settings[name] : undefined),
      },
    )
  }

  #planChannel(wanted: Wanted): Plan {
    const { settings } = this.topic
    const [declared, ofTopic] = splitDeclared(settings.view().own)
    const { own } = settings.view(this.#channel)
    // An order that was declared for several partitions is the topic's. Withdrawing it must still end it here.
    const isInherited = wanted.settings['order_by'] === null && 'order_by' in declared
    const stated = isInherited ? { ...wanted.settings, order_by: 'off' } : wanted.settings
    const [allowed, warnings] = this.#withoutNarrowing(
      this.#withRateScope({ ...wanted, settings: stated }),
    )
    const plan = this.#merge(allowed, {
      own: this.#chosenOverrides,
      inherited: (name) => ofTopic[name] ?? settings.configured(name),
      fixed: () => undefined,
    })
    return {
      ...plan,
      change: withInitial(plan.change, own),
      warnings: [...warnings, ...plan.warnings],
    }
  }

  /**
   * The settings to leave out, because they would discard stored data. Old code that restarts
   * declares them too, so only a version that the channel has not had yet may do that.
   *
   * @param highest the channel's highest version before the losses were counted.
   */
  #leaveOut(losses: readonly DeclaredLoss[], highest: number): Set<string> {
    const mayDiscard = (name: string): boolean =>
      this.#version > highest && this.#version > this.#stored.highestOfOthers(name).version
    const refused = losses.filter(({ names }) => !names.every(mayDiscard))
    for (const { stated, effect } of refused) {
      const text = `${stated} is not applied, because it ${effect}. To accept that, declare a higher version`
      this.warnings.push(text)
      this.topic.logger.warn(`channel(${this.#channel}): a declaration's ${text}`)
    }
    return new Set(refused.flatMap(({ names }) => names))
  }

  /** Call this for each plan up to the one that gives the topic its settings, since a write may bring news from the catalog. */
  #noteFirstQueue(): void {
    const { settings } = this.topic
    const wasQueue = settings.isDamaged || (settings.isDeclared && DECLARED in settings.view().own)
    this.#isOfFirstQueue = this.#isOfQueue && !wasQueue && !isEphemeralName(this.#channel)
  }

  /** Also creates the channel. A dry run only throws what would be refused. */
  async applySettings(given: Wanted, isDryRun = false): Promise<void> {
    const stated = Object.keys(given.settings)
    this.#statesPartitions = stated.includes('partitions')
    this.#isOfQueue = areOfQueue(given.settings)
    this.#earlier = this.#stored.exists ? this.#stored.values : undefined
    this.#wasTopicDeclared = DECLARED in this.topic.settings.view().own
    if (!this.#isReplicated && given.settings['partitions'])
      this.warnings.push('partitions is not applied: the topic is local')
    const { isDeclared } = this.topic.settings
    const wanted = select(given, (name) => name !== 'partitions' || this.#mayPartition)
    const wantsPartitions = Boolean(wanted.settings['partitions'] ?? wanted.defaults['partitions'])
    const planTopic = (): Plan => this.#planTopic(wanted)
    const planChannel = (): Plan => {
      const ordersTopic = this.#ordersTopic(wanted) && !this.#lacksOrder(wanted)
      return this.#planChannel(select(wanted, (name) => isForChannel(name, ordersTopic)))
    }
    // A refusal must come before the first write. It would otherwise leave a channel that nobody
    // consumes, or a version that keeps the running code from declaring.
    const [ofChannel, ofTopic] = [planChannel().change, planTopic().change]
    const values = { ...ofChannel, ...ofTopic }
    if (this.#isReplicated)
      this.#host.replication!.coordinator?.operations.checkSettings(this.#name, values)
    this.widensFilter = widensFilter(this.topic, this.#channel, values)
    if (isDryRun) return
    const checking = this.#statesPartitions
      ? checkKeyFields(this.#host, this.#name, ofTopic)
      : undefined
    const keys = checking && (await checking)
    this.warnings.push(...(keys?.warnings ?? []))
    if (keys?.refusal !== undefined) {
      this.warnings.push(`partitions is not applied: ${keys.refusal}`)
      return this.applySettings(select(given, (name) => name !== 'partitions'))
    }
    const highest = Number(this.#stored.values[HIGHEST] ?? 0)
    const counting = declaredLosses(this.#host, {
      topic: this.topic,
      channel: this.#channel,
      ofTopic,
      ofChannel,
      isShared: this.#isReplicated,
      mayRead: this.mayRead,
    })
    const losses = counting === undefined ? [] : await counting
    const omitted = this.#leaveOut(losses, highest)
    if (omitted.size > 0) return this.applySettings(select(given, (name) => !omitted.has(name)))
    // First, so that older code on another node cannot undo the changes below.
    // The version follows a change that discards, or a repeated request would not count as newer.
    if (this.#stored.exists && this.#version > 0 && losses.length === 0)
      await this.#recordVersion(stated.filter((name) => name !== 'filter'))
    // Jobs are accepted once the topic has its settings, and would otherwise reach only its other channels.
    if (!isDeclared && (this.#isReplicated || this.topic.channels.size > 0))
      await this.#write(this.#channel, () => {
        this.#noteFirstQueue()
        const change = this.topic.channels.has(this.#channel)
          ? {}
          : this.#valuesAtCreation(select(wanted, (name) => name === 'filter'))
        return { change, warnings: [] }
      })
    try {
      await this.#write(undefined, () => {
        // The catalog may have brought the queue since, from a node that has just joined.
        if (wantsPartitions && !this.#mayPartition)
          throw new ResizeFailed('the queue exists already')
        this.#noteFirstQueue()
        return planTopic()
      })
    } catch (error) {
      // An application must start even if its messages cannot move into partitions, or not yet.
      if (!(error instanceof ResizeFailed || error instanceof StillCopying) || !wantsPartitions)
        throw error
      this.warnings.push(`partitions is not applied yet: ${error.message}`)
      return this.applySettings(select(given, (name) => name !== 'partitions'))
    }
    await this.#write(this.#channel, () => {
      this.#wasRepeat = this.#isLateRepeat
      return planChannel()
    })
    if (this.#version > 0) {
      await this.#recordVersion(stated)
      // Until its version was recorded, another channel may have changed the topic on another node.
      await this.#write(undefined, () => ({ change: planTopic().change, warnings: [] }))
    }
  }

  /** An application that needs an order must not run without it. @throws {ChangeRefused} */
  #checkOrder(wanted: Values[string] | undefined, fixed: Values[string] | undefined): void {
    if (!wanted || wanted === 'off' || wanted === fixed) return
    const advice =
      this.#count > 1 ? 'set partitions=1 first' : 'finish the upgrade of all nodes first'
    throw new ChangeRefused(
      `order_by: ${this.#name} was partitioned with order_by=${fixed}, which cannot change to ${wanted}; give every instance the same order, or ${advice}`,
    )
  }

  async applySchedules(schedules: ScheduleDirectory, wanted: WantedSchedules): Promise<void> {
    if (this.#wasRepeat) return
    for (const [name, { id }] of Object.entries(wanted))
      for (const text of untrackedIdWarning(id ?? undefined, this.topic))
        this.warnings.push(`schedule ${name}: ${text}`)
    if (this.#version > 0) await this.#recordVersion([SCHEDULES])
    const { records } = schedules
    if (Object.keys(wanted).length > 0 && records.takes(this.topic, this.#channel))
      await this.#record(withSchedulesInLog)
    if (hasSchedulesInLog(this.#stored.values) && records.obstacle !== undefined)
      this.warnings.push(`the schedules are not changed: ${records.obstacle}`)
    else await declareSchedules(schedules, wanted, this.#scheduleOwner)
  }

  /** For a repeat by a running instance. */
  async renewSchedules(schedules: ScheduleDirectory, wanted: WantedSchedules): Promise<void> {
    this.#earlier = this.#stored.values
    if (hasSchedulesInLog(this.#earlier) && schedules.records.obstacle !== undefined) return
    await renewSchedules(schedules, wanted, this.#scheduleOwner)
  }

  get #scheduleOwner(): ScheduleOwner {
    return {
      topic: this.#name,
      channel: this.#channel,
      warnings: this.warnings,
      nowMs: () => this.#host.broker.clock.wallMs(),
      declared: () => this.#stored.values,
      record: (edit) => this.#record(edit),
      veto: () => this.#veto(SCHEDULES),
      onChanged: (text, replaces) => this.#report(SCHEDULES, { text, replaces }),
    }
  }

  async #write(channel: ChannelName | undefined, plan: () => Plan): Promise<void> {
    const isShared = this.#isReplicated && !isEphemeralName(channel ?? '')
    for (let attempt = 1; ; attempt++) {
      const { change, warnings, effects = {} } = plan()
      try {
        if (isShared) await this.#writeCatalog(channel, change)
        else this.#writeLocally(channel, change)
        this.warnings.push(...warnings)
        for (const [name, effect] of Object.entries(effects)) this.#report(name, effect)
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
      const warnings: string[] = []
      await coordinator.operations.change(
        this.#name,
        {
          kind: 'set',
          channel,
          values,
          ...(isMissing && this.#isOfFirstQueue && { isOfFirstQueue: true }),
        },
        { ifVersion, isStrict: this.#statesPartitions, warn: (text) => void warnings.push(text) },
      )
      if (values['partitions']) this.warnings.push(...warnings)
      this.isChanged = true
    }
    // It may have been deleted on this node alone.
    if (channel !== undefined && this.topic.router === undefined) this.topic.channel(channel)
  }

  #writeLocally(channel: ChannelName | undefined, values: Values): void {
    const { topic } = this
    if (channel !== undefined && !topic.channels.has(channel)) {
      const use = this.#isOfFirstQueue ? 'claim' : this.#isOfQueue ? 'take' : 'share'
      topic.channel(channel, undefined, use)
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
