import type { Broker } from '@tsq/broker'
import { type DecodedMessage, extensionBytesAt, HEADERS_AT } from '@tsq/protocol'

import { type Delivery, DELIVERY_INVARIANTS } from '../invariants/deliveries.ts'
import type { Rules, Settings } from '../system/settings.ts'
import type { Command, ConnectionModel, Publish, Reply } from './connection-model.ts'
import { originOf, DeadLetters } from './dead-letters.ts'
import { isFull } from './limits.ts'
import { type Message, nameIn } from './message.ts'
import { Keys } from './order.ts'
import type { ExpectedMessage } from './expected-message.ts'
import { ChannelModel, TopicModel } from './topics.ts'

/** A violated invariant. */
export interface Violation {
  readonly invariant: string
  readonly detail: string
}

/** What survives a crash. */
export interface SurvivingState {
  /** Whether a message that was acknowledged is still there. */
  readonly keeps: (message: Message) => boolean
  /** Whether checkpoints may be damaged. Such a channel begins with the oldest message. */
  readonly isPowerCut: boolean
  /** Changes to messages up to this time survive. */
  readonly durableMs: number
  /** Operators' changes up to this time survive. */
  readonly operatorDurableMs: number
  /** Whether dead letters that were acknowledged are still there. */
  readonly keepsDeadLetters: boolean
}

const INVARIANTS = Object.entries(DELIVERY_INVARIANTS)
const IS_FULL = / is full: /
const REPLY_FAILED = /^E_(FIN|REQ|TOUCH)_FAILED \w+ (\w{16}) failed /

/**
 * The reference model: which messages were acknowledged, delivered and finished. It observes every command and response in
 * the order in which nsqd reads and writes them, and records the first violated invariant.
 */
export class Model {
  violation: Violation | undefined
  /** How far the wall clock was set forward in total. Deferred messages may arrive that much earlier. */
  clockForwardMs = 0
  /** How far it was set back in total. */
  clockBackMs = 0
  /**
   * True until a disk failure or a power cut allows nsqd to store a repeated publish or a dead letter twice.
   */
  isClean: boolean
  /** Whether a disk is small or was full, so that retained history may have been deleted. */
  hasLostHistory: boolean
  deliveries = 0
  /** The final drain has begun, which removes all rate limits. */
  isEnding = false
  /** The longest time that TOUCH can keep a message in flight. */
  readonly maxMsgTimeoutMs: number
  readonly messages = new Map<string, Message>()
  readonly keys = new Keys()
  readonly deadLetters = new DeadLetters(this)
  readonly #byId = new Map<string, Message>()
  readonly #channels = new Map<string, ChannelModel>()
  readonly #topics = new Map<string, TopicModel>()
  readonly #now: () => number
  readonly #rules: Readonly<Record<string, Rules>>

  constructor({ expectedAckAfter, rules, options, disk }: Settings, now: () => number) {
    this.maxMsgTimeoutMs = options.maxMsgTimeoutMs!
    this.isClean = expectedAckAfter !== 'memory' && disk.totalBytes === Infinity
    this.hasLostHistory = disk.totalBytes < Infinity
    this.#rules = rules
    this.#now = now
  }

  get nowMs(): number {
    return this.#now()
  }

  /** Not valid for dead-letter topics. */
  rulesOf(topic: string): Rules {
    return this.#rules[topic]!
  }

  violate(invariant: string, detail: string): void {
    this.violation ??= { invariant, detail }
  }

  get channels(): Iterable<ChannelModel> {
    return this.#channels.values()
  }

  get topics(): Iterable<TopicModel> {
    return this.#topics.values()
  }

  channel(topic: string, name: string): ChannelModel {
    const key = `${topic} ${name}`
    let channel = this.#channels.get(key)
    if (channel === undefined) this.#channels.set(key, (channel = new ChannelModel(topic, name)))
    return channel
  }

  topicModel(nodeId: number, topic: string): TopicModel {
    const key = `${nodeId} ${topic}`
    let topicModel = this.#topics.get(key)
    if (topicModel === undefined) {
      topicModel = new TopicModel(nodeId, topic)
      // Dead-letter topics have no rules.
      if (this.#rules[topic]?.isOrdered === true) topicModel.orderedMs = this.#now()
      this.#topics.set(key, topicModel)
    }
    return topicModel
  }

  /** Undefined if no message with this id has been observed. */
  messageOf(id: string): Message | undefined {
    return this.#byId.get(id)
  }

  /** Without the cancelled messages that have been published again. */
  get latestMessages(): Message[] {
    return [...this.messages.values()].filter((one) => this.messages.get(one.name) === one)
  }

  /** Notes the id of a message that may not have been delivered. */
  identify(message: Message, id: string): void {
    this.#byId.set(id, message)
  }

  // ---- What nsqd reads ------------------------------------------------------------------------------------------

  /** Called before nsqd runs the command, in the same instant. */
  read(connectionModel: ConnectionModel, command: Command): void {
    switch (command.name) {
      case 'PUB':
        connectionModel.unanswered.push(this.#publish(command.messages, connectionModel.nodeId))
        break
      case 'SUB':
        connectionModel.unanswered.push(undefined)
        this.channelCreated(connectionModel.nodeId, command.topic, command.channel)
        connectionModel.channel = this.channel(command.topic, command.channel)
        connectionModel.msgTimeoutMs = command.msgTimeoutMs
        break
      case 'IDENTIFY':
        connectionModel.unanswered.push(undefined)
        connectionModel.takesHeaders = command.takesHeaders
        break
      case 'CLS':
        connectionModel.unanswered.push(undefined)
        connectionModel.readyCount = 0
        break
      case 'RDY':
        connectionModel.readyCount = command.count
        break
      case 'FIN':
      case 'REQ':
      case 'TOUCH':
        this.#replied(connectionModel, command.name, command.id, command.delayMs)
        break
      case 'NOP':
    }
  }

  #publish(messages: readonly Message[], nodeId: number): Publish {
    const isRepeated = this.messages.has(messages[0]!.name)
    const isRefused = isRepeated
      ? undefined
      : isFull(this.topicModel(nodeId, messages[0]!.topic), this)
    if (isRepeated) return { messages: messages.map((one) => this.#repeated(one)), isRefused }
    for (const message of messages) this.published(message, nodeId)
    return { messages, isRefused }
  }

  /** Returns the message that a repeated publish stands for. It is a new one if a cancellation has freed the id. */
  #repeated({ name }: Message): Message {
    const earlier = this.messages.get(name)!
    if (earlier.isIdFree === false) {
      this.#publishedAgain(earlier)
      return earlier
    }
    const isCertain = earlier.isIdFree === true && this.isClean
    for (const { tracked } of isCertain ? this.channels : [])
      tracked.get(earlier)?.cancelled(this.#now())
    const message: Message = {
      ...earlier,
      outcome: 'open',
      ackedMs: 0,
      mayBeLost: !isCertain,
      cancellation: undefined,
      isIdFree: false,
      id: undefined,
    }
    // From now on, the earlier message is found only by its id.
    this.messages.set(`${name} (${this.messages.size})`, earlier)
    this.published(message, earlier.nodeId)
    return message
  }

  /** A repeated publish stores the message now, unless the first attempt did. */
  #publishedAgain(message: Message): void {
    if (message.outcome === 'acknowledged') return
    message.position = NaN
    const topicModel = this.topicModel(message.nodeId, message.topic)
    for (const name of topicModel.channels.keys()) {
      const channel = this.channel(message.topic, name)
      if (!channel.tracked.has(message)) channel.track(message).isUncertain = true
    }
    if (topicModel.isHeldBack) topicModel.maybeReleased.add(message)
  }

  published(message: Message, nodeId: number): void {
    message.nodeId = nodeId
    message.publishedMs = this.#now()
    message.dueMs = message.delayMs > 0 ? this.#now() + message.delayMs : 0
    this.messages.set(message.name, message)
    this.keys.add(message)
    if (message.id !== undefined) this.#byId.set(message.id, message)
    const topicModel = this.topicModel(nodeId, message.topic)
    for (const name of topicModel.channels.keys()) {
      if ((message.onlyFor ?? name) === name) this.channel(message.topic, name).track(message)
    }
    if (topicModel.isHeldBack) topicModel.unreleased.add(message)
  }

  #replied(
    connectionModel: ConnectionModel,
    name: Reply['name'],
    id: string,
    delayMs: number,
  ): void {
    const now = this.#now()
    const message = this.#byId.get(id)
    const tracked = message && connectionModel.channel?.tracked.get(message)
    const expected = expectedOf(connectionModel, tracked, now)
    connectionModel.replies.push({ name, id, expected, tracked })
    if (tracked === undefined || expected === 'refused') return
    if (name === 'FIN') {
      if (expected === 'accepted') tracked.lastAttemptSucceeded(this.isClean)
      tracked.settle(now)
      tracked.mayBeRedelivered = expected === 'either'
    } else if (name === 'REQ') {
      tracked.release()
      tracked.changedMs = now
      tracked.dueMs = expected === 'accepted' ? now + delayMs : 0
    } else if (expected === 'accepted') {
      const latest = tracked.deliveredMs + this.maxMsgTimeoutMs
      tracked.deadlineMs = Math.min(now + connectionModel.msgTimeoutMs, latest)
    }
  }

  // ---- What nsqd writes -----------------------------------------------------------------------------------------

  /** nsqd sent `OK`, or another response that is not an error. */
  answered(connectionModel: ConnectionModel): void {
    if (connectionModel.unanswered.length === 0) {
      this.violate(
        'each command is answered once',
        `client ${connectionModel.client} got one more OK`,
      )
      return
    }
    const { messages = [], isRefused } = connectionModel.unanswered.shift() ?? {}
    if (isRefused === true) {
      const what = `${messages[0]!.name} was accepted by ${messages[0]!.topic}`
      this.violate('a topic refuses publishes while a channel is full', what)
    }
    for (const message of messages) {
      if (message.outcome === 'acknowledged') continue
      message.outcome = 'acknowledged'
      message.ackedMs = this.#now()
    }
  }

  /** nsqd sent an error, which may or may not close the connection. */
  refused(connectionModel: ConnectionModel, text: string): void {
    const [, name, id] = REPLY_FAILED.exec(text) ?? []
    if (id === undefined) {
      const { messages = [], isRefused } = connectionModel.unanswered.shift() ?? {}
      if (isRefused === false && IS_FULL.test(text)) {
        this.violate('only a full channel refuses publishes', text)
      }
      for (const message of messages) {
        if (message.outcome === 'open') message.outcome = 'failed'
      }
      connectionModel.end(true)
      return
    }
    const reply = connectionModel.refused(name!, id)
    if (reply === undefined ? connectionModel.hasLeft : reply.expected !== 'accepted') return
    this.violate(
      'the holder of a message can respond to it',
      `client ${connectionModel.client} got ${text}`,
    )
  }

  delivered(
    connectionModel: ConnectionModel,
    { id, attempts, body: content }: DecodedMessage,
  ): void {
    this.deliveries += 1
    const { channel, client, takesHeaders } = connectionModel
    const extension = takesHeaders ? extensionBytesAt(content, 0) : 0
    const body = content.subarray(extension)
    const name = nameIn(body)
    const headers = content.toString('latin1', HEADERS_AT, extension) || undefined
    const named = this.messages.get(name)
    const owner = this.#byId.get(id)
    // A returned dead letter has the same body as its original.
    const message = owner?.body === named?.body ? owner : named
    if (message === undefined || channel === undefined || !message.body.equals(body)) {
      this.violate(
        'only published messages are delivered',
        `client ${client} got ${body.toString('latin1', 0, 40)}`,
      )
      return
    }
    if (channel.topic !== message.topic) {
      const { of } = originOf(id, JSON.parse(headers!))
      this.deadLetters.arrived(this.messageOf(of) ?? message, channel.topic, id)
      return
    }
    if (takesHeaders && headers !== message.headers) {
      this.violate('a message keeps its headers', `client ${client} got ${headers} with ${name}`)
    }
    this.#byId.set(id, message)
    if (channel.mayHaveExtraMessages && !channel.tracked.has(message))
      channel.track(message).isUncertain = true
    const tracked = channel.tracked.get(message)
    const isOwnId = owner === undefined || owner === message || owner.mayBeLost
    const topicModel = this.topicModel(connectionModel.nodeId, message.topic)
    const nowMs = this.#now()
    const delivery = { message, connectionModel, tracked, attempts, id, isOwnId, topicModel, nowMs }
    this.#check(delivery)
    message.id = id
    if (tracked !== undefined) this.#recordDelivery(tracked, delivery)
  }

  #check(delivery: Delivery): void {
    for (const [invariant, holds] of INVARIANTS) {
      if (holds(delivery, this)) continue
      const { message, connectionModel, attempts } = delivery
      const { topic, name } = connectionModel.channel!
      const what = `message ${message.name} was delivered to client ${connectionModel.client}`
      this.violate(invariant, `${what} of ${topic}/${name}, attempt ${attempts}`)
    }
  }

  #recordDelivery(
    tracked: ExpectedMessage,
    { connectionModel, attempts, topicModel, nowMs }: Delivery,
  ): void {
    const { original } = tracked.message
    if (original !== undefined && original.settledMs === undefined) {
      original.deadLetterReturned(nowMs, this.isClean)
    }
    if (tracked.orderedAtMs < topicModel.orderedMs && topicModel.orderedMs < Infinity)
      tracked.orderedAtMs = nowMs
    tracked.delivered(nowMs, attempts, this.rulesOf(tracked.message.topic).maxAttempts)
    tracked.deadlineMs = nowMs + connectionModel.msgTimeoutMs
    tracked.servedBy = connectionModel.nodeId
    if (connectionModel.hasLeft) return
    tracked.holder = connectionModel
    connectionModel.held.add(tracked)
  }

  /** nsqd is idle, so every reply that has not caused an error was accepted. */
  settled(connectionModel: ConnectionModel): void {
    for (const { name, id, expected, tracked } of connectionModel.replies.splice(0)) {
      if (expected === 'refused') {
        this.violate('only the holder of a message can respond to it', `${name} ${id} was accepted`)
      }
      // The FIN was in time after all. It does not count if the message has been redelivered since.
      if (name === 'FIN' && tracked?.settledMs !== undefined) tracked.mayBeRedelivered = false
    }
  }

  // ---- Channels -------------------------------------------------------------------------------------------------

  channelCreated(nodeId: number, topic: string, name: string): void {
    const topicModel = this.topicModel(nodeId, topic)
    if (topicModel.channels.has(name)) return
    const channel = this.channel(topic, name)
    for (const message of this.#messagesOf(topicModel, name)) {
      const isHeldBack = topicModel.unreleased.has(message)
      if (!isHeldBack && message.outcome !== 'open' && !topicModel.maybeReleased.has(message))
        continue
      // The state of an earlier channel with this name does not carry over.
      channel.trackAgain(message).isUncertain = !isHeldBack
    }
    topicModel.channels.set(name, { isPaused: false })
    topicModel.changedMs = this.#now()
    channel.changedMs = this.#now()
    topicModel.release()
  }

  channelDeleted(nodeId: number, topic: string, name: string): void {
    const topicModel = this.topicModel(nodeId, topic)
    const channel = this.channel(topic, name)
    this.emptied(nodeId, topic, name)
    for (const message of topicModel.unreleased) channel.tracked.get(message)?.settle(this.#now())
    topicModel.channels.delete(name)
    topicModel.changedMs = this.#now()
    channel.changedMs = this.#now()
  }

  topicDeleted(nodeId: number, topic: string): void {
    const topicModel = this.topicModel(nodeId, topic)
    for (const name of topicModel.channels.keys()) this.channelDeleted(nodeId, topic, name)
    for (const message of this.#messagesOf(topicModel)) message.mayBeLost = true
    topicModel.unreleased.clear()
    topicModel.maybeReleased.clear()
    topicModel.isPaused = false
    this.ordered(nodeId, topic, this.rulesOf(topic).isOrdered)
  }

  /** @param channel excludes messages that are addressed to other channels. */
  #messagesOf({ nodeId, topic }: TopicModel, channel?: string): Message[] {
    return [...this.messages.values()].filter(
      (message) =>
        message.nodeId === nodeId &&
        message.topic === topic &&
        (channel === undefined || (message.onlyFor ?? channel) === channel),
    )
  }

  /** An operator seeks a channel to the beginning or the end. */
  channelSeeked(nodeId: number, topic: string, name: string, isBack: boolean): void {
    const topicModel = this.topicModel(nodeId, topic)
    const channel = this.channel(topic, name)
    this.emptied(nodeId, topic, name)
    channel.lastSeekMs = this.#now()
    if (!isBack) return
    const isKept = this.rulesOf(topic).retains && !this.hasLostHistory
    for (const message of this.#messagesOf(topicModel, name)) {
      if (topicModel.unreleased.has(message)) continue
      if (message.cancellation === 'confirmed' && this.isClean) {
        channel.tracked.get(message)?.cancelled(this.#now())
        continue
      }
      const isCertain =
        isKept &&
        message.cancellation === undefined &&
        message.outcome === 'acknowledged' &&
        !topicModel.maybeReleased.has(message)
      channel.trackAgain(message).isUncertain = !isCertain
    }
  }

  /** An operator empties a channel. */
  emptied(nodeId: number, topic: string, name: string): void {
    const topicModel = this.topicModel(nodeId, topic)
    for (const tracked of this.channel(topic, name).tracked.values()) {
      if (tracked.message.nodeId !== nodeId || topicModel.unreleased.has(tracked.message)) continue
      // A publish in progress may be stored after the channel is emptied.
      const isUncertain =
        tracked.message.outcome === 'open' || topicModel.maybeReleased.has(tracked.message)
      if (isUncertain) {
        tracked.isUncertain = true
        if (tracked.message.original !== undefined) tracked.message.original.isUncertain = true
      } else if (tracked.settledMs === undefined) tracked.settle(this.#now(), true)
      tracked.release()
    }
  }

  /** An operator turns ordering by key on or off. */
  ordered(nodeId: number, topic: string, isOrdered: boolean): void {
    const topicModel = this.topicModel(nodeId, topic)
    topicModel.orderedMs = isOrdered ? this.#now() : Infinity
    topicModel.changedMs = this.#now()
  }

  topicPaused(nodeId: number, topic: string, isPaused: boolean): void {
    const topicModel = this.topicModel(nodeId, topic)
    topicModel.isPaused = isPaused
    topicModel.changedMs = this.#now()
    for (const message of isPaused ? this.#messagesOf(topicModel) : []) {
      if (message.outcome === 'open') topicModel.maybeReleased.add(message)
    }
    topicModel.release()
  }

  // ---- Crashes --------------------------------------------------------------------------------------------------

  /** The node's process has died. */
  crashed(nodeId: number, surviving: SurvivingState): void {
    const { keeps, isPowerCut, durableMs, operatorDurableMs, keepsDeadLetters } = surviving
    const interruption = {
      isPowerCut,
      durableMs,
      operatorDurableMs: isPowerCut ? -Infinity : operatorDurableMs,
    }
    if (isPowerCut) this.isClean = false
    for (const message of this.messages.values()) {
      if (message.nodeId !== nodeId) continue
      if (!keeps(message)) message.mayBeLost = true
    }
    for (const channel of this.#channels.values()) {
      const isSeekDurable = channel.lastSeekMs <= operatorDurableMs
      // The next process starts with a full burst allowance for `rate`.
      channel.deliveryTimes.length = 0
      for (const tracked of channel.tracked.values()) {
        if (tracked.servedBy === nodeId) tracked.interrupted(interruption)
        if (!isSeekDurable) tracked.forgetSeek()
        if (tracked.isExhausted && !keepsDeadLetters) tracked.isUncertain = true
      }
      if (!isSeekDurable) channel.mayHaveExtraMessages = true
      if (isPowerCut || channel.changedMs > Math.max(durableMs, 0))
        channel.mayHaveExtraMessages = true
    }
  }

  /** The node has restarted. Where the crash may have undone a change, the model takes over the node's actual state. */
  restarted(nodeId: number, broker: Broker, durableMs: number): void {
    for (const topicModel of this.#topics.values()) {
      if (topicModel.nodeId !== nodeId) continue
      const topic = broker.find(topicModel.topic)
      const channels = new Map(
        [...(topic?.channels.values() ?? [])].map(({ name, isPaused }) => [name, { isPaused }]),
      )
      const isPaused = topic?.isPaused ?? false
      const isOrdered = topic !== undefined && topic.settings.forChannel().orderBy !== 'off'
      const wasOrdered = topicModel.orderedMs < Infinity
      if (topicModel.changedMs <= durableMs && isOrdered !== wasOrdered) {
        this.violate('settings survive a restart', `${topicModel.topic} has another order_by`)
      }
      if (isOrdered !== wasOrdered) topicModel.orderedMs = isOrdered ? this.#now() : Infinity
      if (topicModel.changedMs <= durableMs && !isSame(topicModel, isPaused, channels)) {
        const found = `${topicModel.topic} has ${describe(isPaused, channels)}`
        const known = describe(topicModel.isPaused, topicModel.channels)
        this.violate(
          'topics, channels and pauses survive a restart',
          `${found} instead of ${known}`,
        )
      }
      this.#adopt(topicModel, isPaused, channels, topicModel.changedMs <= durableMs)
    }
  }

  #adopt(
    topicModel: TopicModel,
    isPaused: boolean,
    channels: TopicModel['channels'],
    isCertain: boolean,
  ): void {
    for (const name of topicModel.channels.keys()) {
      if (channels.has(name)) continue
      for (const tracked of this.channel(topicModel.topic, name).tracked.values())
        tracked.isUncertain = true
    }
    // The crash may have undone an unpause, and with it the release of messages.
    if (isPaused && !(topicModel.isPaused && isCertain)) {
      for (const message of this.#messagesOf(topicModel)) topicModel.maybeReleased.add(message)
    }
    topicModel.isPaused = isPaused
    topicModel.channels.clear()
    for (const [name, state] of channels) topicModel.channels.set(name, state)
    topicModel.release()
  }
}

function expectedOf(
  connectionModel: ConnectionModel,
  tracked: ExpectedMessage | undefined,
  nowMs: number,
): Reply['expected'] {
  if (tracked?.holder !== connectionModel) return 'refused'
  return tracked.deadlineMs > nowMs ? 'accepted' : 'either'
}

function isSame(
  topicModel: TopicModel,
  isPaused: boolean,
  channels: ReadonlyMap<string, { isPaused: boolean }>,
): boolean {
  if (topicModel.isPaused !== isPaused || topicModel.channels.size !== channels.size) return false
  for (const [name, state] of topicModel.channels) {
    if (channels.get(name)?.isPaused !== state.isPaused) return false
  }
  return true
}

function describe(isPaused: boolean, channels: TopicModel['channels']): string {
  const names = [...channels].map(([name, state]) => (state.isPaused ? `${name} (paused)` : name))
  return `${isPaused ? 'a pause and ' : ''}channels ${names.toSorted().join(', ') || 'none'}`
}
