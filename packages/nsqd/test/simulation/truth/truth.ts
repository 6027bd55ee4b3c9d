import type { Broker } from '@tsq/broker'
import { type DecodedMessage, extensionBytesAt, HEADERS_AT } from '@tsq/protocol'

import { type Delivery, OF_DELIVERIES } from '../invariants/deliveries.ts'
import type { Rules, Settings } from '../world/settings.ts'
import type { Command, Conversation, Publish, Reply } from './conversation.ts'
import { deathIn, Letters } from './letters.ts'
import { isFull } from './limits.ts'
import { type Message, nameIn } from './message.ts'
import { Keys } from './order.ts'
import type { Owed } from './owed.ts'
import { ChannelTruth, TopicPlace } from './places.ts'

/** A violated invariant. */
export interface Broken {
  readonly rule: string
  readonly how: string
}

/** What survives a crash. */
export interface Remembered {
  /** Whether a message that was acknowledged is still there. */
  readonly keeps: (message: Message) => boolean
  /** Whether checkpoints may be damaged. Such a channel begins with the oldest message. */
  readonly isPowerCut: boolean
  /** Whether another node may deliver its messages as well. */
  readonly isContested: boolean
  /** Changes to messages up to this time survive. */
  readonly sureMs: number
  /** Operators' changes up to this time survive. */
  readonly toldMs: number
  /** Whether dead letters that were acknowledged are still there. */
  readonly keepsLetters: boolean
}

const RULES = Object.entries(OF_DELIVERIES)
const IS_FULL = / is full: /
const ANSWER_FAILED = /^E_(FIN|REQ|TOUCH)_FAILED \w+ (\w{16}) failed /

/**
 * The reference model: which messages were acknowledged, delivered and finished. It observes every command and response in
 * the order in which nsqd reads and writes them, and records the first violated invariant.
 */
export class Truth {
  broken: Broken | undefined
  /** How far the wall clock was set forward in total. Deferred messages may arrive that much earlier. */
  hurriedMs = 0
  /** How far it was set back in total. */
  delayedMs = 0
  /**
   * True until a disk failure, power cut or adoption allows nsqd to store a repeated publish or a dead letter twice.
   */
  isClean: boolean
  /** Whether a disk was full, so that retained history may have been deleted. */
  hasLostHistory = false
  deliveries = 0
  /** The final drain has begun, which removes all rate limits. */
  isEnding = false
  /** Whether nodes start new logs after their backlog is adopted. */
  readonly isReplicated: boolean
  /** The longest time that TOUCH can keep a message in flight. */
  readonly maxMsgTimeoutMs: number
  readonly messages = new Map<string, Message>()
  readonly keys = new Keys()
  readonly letters = new Letters(this)
  #isDivided = false
  readonly #byId = new Map<string, Message>()
  readonly #channels = new Map<string, ChannelTruth>()
  readonly #places = new Map<string, TopicPlace>()
  readonly #now: () => number
  readonly #rules: Readonly<Record<string, Rules>>

  constructor({ nodes, promised, rules, options }: Settings, now: () => number) {
    this.maxMsgTimeoutMs = options.maxMsgTimeoutMs!
    this.isReplicated = nodes > 1
    this.isClean = nodes === 1 && promised !== 'memory'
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

  break(rule: string, how: string): void {
    this.broken ??= { rule, how }
  }

  /** During a network partition, two nodes may deliver the same messages. */
  set isDivided(isDivided: boolean) {
    this.#isDivided = isDivided
    if (isDivided) for (const message of this.messages.values()) message.isContested = true
  }

  get channels(): Iterable<ChannelTruth> {
    return this.#channels.values()
  }

  get places(): Iterable<TopicPlace> {
    return this.#places.values()
  }

  channel(topic: string, name: string): ChannelTruth {
    const key = `${topic} ${name}`
    let channel = this.#channels.get(key)
    if (channel === undefined) this.#channels.set(key, (channel = new ChannelTruth(topic, name)))
    return channel
  }

  place(nodeId: number, topic: string): TopicPlace {
    const key = `${nodeId} ${topic}`
    let place = this.#places.get(key)
    if (place === undefined) {
      place = new TopicPlace(nodeId, topic)
      // Dead-letter topics have no rules.
      if (this.#rules[topic]?.isOrdered === true) place.orderedMs = this.#now()
      this.#places.set(key, place)
    }
    return place
  }

  /** Undefined if no message with this id has been observed. */
  messageOf(id: string): Message | undefined {
    return this.#byId.get(id)
  }

  // ---- What nsqd reads ------------------------------------------------------------------------------------------

  /** Called before nsqd runs the command, in the same instant. */
  read(conversation: Conversation, command: Command): void {
    switch (command.name) {
      case 'PUB':
        conversation.unanswered.push(this.#publish(command.messages, conversation.nodeId))
        break
      case 'SUB':
        conversation.unanswered.push(undefined)
        this.channelMade(conversation.nodeId, command.topic, command.channel)
        conversation.channel = this.channel(command.topic, command.channel)
        conversation.msgTimeoutMs = command.msgTimeoutMs
        break
      case 'IDENTIFY':
        conversation.unanswered.push(undefined)
        conversation.takesHeaders = command.takesHeaders
        break
      case 'CLS':
        conversation.unanswered.push(undefined)
        conversation.readyCount = 0
        break
      case 'RDY':
        conversation.readyCount = command.count
        break
      case 'FIN':
      case 'REQ':
      case 'TOUCH':
        this.#replied(conversation, command.name, command.id, command.delayMs)
        break
      case 'NOP':
    }
  }

  #publish(messages: readonly Message[], nodeId: number): Publish {
    const isRepeated = this.messages.has(messages[0]!.name)
    const isRefused = isRepeated ? undefined : isFull(this.place(nodeId, messages[0]!.topic), this)
    for (const message of messages) {
      if (isRepeated) this.#publishedAgain(message)
      else this.published(message, nodeId)
    }
    return { messages, isRefused }
  }

  /** A repeated publish stores the message now, unless the first attempt did. */
  #publishedAgain(message: Message): void {
    if (message.outcome === 'acknowledged') return
    message.place = NaN
    const place = this.place(message.nodeId, message.topic)
    for (const name of place.channels.keys()) {
      const channel = this.channel(message.topic, name)
      if (!channel.owed.has(message)) channel.owe(message).isUnsure = true
    }
    if (place.isHeldBack) place.between.add(message)
  }

  published(message: Message, nodeId: number): void {
    message.nodeId = nodeId
    message.publishedMs = this.#now()
    message.isContested = this.#isDivided
    message.dueMs = message.delayMs > 0 ? this.#now() + message.delayMs : 0
    this.messages.set(message.name, message)
    this.keys.add(message)
    if (message.id !== undefined) this.#byId.set(message.id, message)
    const place = this.place(nodeId, message.topic)
    for (const name of place.channels.keys()) {
      if ((message.onlyFor ?? name) === name) this.channel(message.topic, name).owe(message)
    }
    if (place.isHeldBack) place.unreleased.add(message)
  }

  #replied(conversation: Conversation, name: Reply['name'], id: string, delayMs: number): void {
    const now = this.#now()
    const message = this.#byId.get(id)
    const owed = message && conversation.channel?.owed.get(message)
    const expected = expectedOf(conversation, owed, now)
    conversation.replies.push({ name, id, expected, owed })
    if (owed === undefined || expected === 'refused') return
    if (name === 'FIN') {
      if (expected === 'taken') owed.survive(this.isClean)
      owed.settle(now)
      owed.mayComeAgain = expected === 'either'
    } else if (name === 'REQ') {
      owed.release()
      owed.changedMs = now
      owed.dueMs = expected === 'taken' ? now + delayMs : 0
    } else if (expected === 'taken') {
      const latest = owed.deliveredMs + this.maxMsgTimeoutMs
      owed.deadlineMs = Math.min(now + conversation.msgTimeoutMs, latest)
    }
  }

  // ---- What nsqd writes -----------------------------------------------------------------------------------------

  /** nsqd sent `OK`, or another response that is not an error. */
  answered(conversation: Conversation): void {
    if (conversation.unanswered.length === 0) {
      this.break('each command is answered once', `client ${conversation.client} got one more OK`)
      return
    }
    const { messages = [], isRefused } = conversation.unanswered.shift() ?? {}
    if (isRefused === true) {
      const what = `${messages[0]!.name} was taken by ${messages[0]!.topic}`
      this.break('while a channel is full its topic takes no publishes', what)
    }
    for (const message of messages) {
      if (message.outcome === 'acknowledged') continue
      message.outcome = 'acknowledged'
      message.ackedMs = this.#now()
    }
  }

  /** nsqd sent an error, which may or may not close the connection. */
  refused(conversation: Conversation, text: string): void {
    const [, name, id] = ANSWER_FAILED.exec(text) ?? []
    if (id === undefined) {
      const { messages = [], isRefused } = conversation.unanswered.shift() ?? {}
      if (isRefused === false && IS_FULL.test(text)) {
        this.break('only a full channel refuses publishes', text)
      }
      for (const message of messages) {
        if (message.outcome === 'open') message.outcome = 'failed'
      }
      conversation.end(true)
      return
    }
    const reply = conversation.refused(name!, id)
    if (reply === undefined ? conversation.isOver : reply.expected !== 'taken') return
    this.break('who holds a message can answer it', `client ${conversation.client} got ${text}`)
  }

  delivered(conversation: Conversation, { id, attempts, body: content }: DecodedMessage): void {
    this.deliveries += 1
    const { channel, client, takesHeaders } = conversation
    const extension = takesHeaders ? extensionBytesAt(content, 0) : 0
    const body = content.subarray(extension)
    const name = nameIn(body)
    const headers = content.toString('latin1', HEADERS_AT, extension) || undefined
    const named = this.messages.get(name)
    const owner = this.#byId.get(id)
    // A returned dead letter has the same body as its original.
    const message = owner?.body === named?.body ? owner : named
    if (message === undefined || channel === undefined || !message.body.equals(body)) {
      this.break('nothing is invented', `client ${client} got ${body.toString('latin1', 0, 40)}`)
      return
    }
    if (channel.topic !== message.topic) {
      const { of } = deathIn(id, JSON.parse(headers!))
      this.letters.arrived(this.messageOf(of) ?? message, channel.topic, id)
      return
    }
    if (takesHeaders && headers !== message.headers) {
      this.break('a message keeps its headers', `client ${client} got ${headers} with ${name}`)
    }
    this.#byId.set(id, message)
    if (channel.isDoubtful && !channel.owed.has(message)) channel.owe(message).isUnsure = true
    const owed = channel.owed.get(message)
    const isOwnId = owner === undefined || owner === message || owner.mayBeLost
    const place = this.place(conversation.nodeId, message.topic)
    const nowMs = this.#now()
    const delivery = { message, conversation, owed, attempts, id, isOwnId, place, nowMs }
    this.#check(delivery)
    message.id = id
    if (owed !== undefined) this.#handedOut(owed, delivery)
  }

  #check(delivery: Delivery): void {
    for (const [rule, holds] of RULES) {
      if (holds(delivery, this)) continue
      const { message, conversation, attempts } = delivery
      const { topic, name } = conversation.channel!
      const what = `message ${message.name} came to client ${conversation.client}`
      this.break(rule, `${what} of ${topic}/${name}, attempt ${attempts}`)
    }
  }

  #handedOut(owed: Owed, { conversation, attempts, place, nowMs }: Delivery): void {
    const { died } = owed.message
    if (died !== undefined && died.settledMs === undefined) {
      died.cameBack(nowMs, this.isClean)
    }
    if (owed.placedMs < place.orderedMs && place.orderedMs < Infinity) owed.placedMs = nowMs
    owed.delivered(nowMs, attempts, this.rulesOf(owed.message.topic).maxAttempts)
    owed.deadlineMs = nowMs + conversation.msgTimeoutMs
    owed.servedBy = conversation.nodeId
    if (conversation.isOver) return
    owed.holder = conversation
    conversation.held.add(owed)
  }

  /** nsqd is idle, so every reply that has not caused an error was accepted. */
  settled(conversation: Conversation): void {
    for (const { name, id, expected, owed } of conversation.replies.splice(0)) {
      if (expected === 'refused') {
        this.break('only who holds a message can answer it', `${name} ${id} was taken`)
      }
      // The FIN was in time after all. It does not count if the message has been redelivered since.
      if (name === 'FIN' && owed?.settledMs !== undefined) owed.mayComeAgain = false
    }
  }

  /** Whether a publish to this node since `sinceMs` still awaits its response. */
  isAnswerDue(nodeId: number, sinceMs: number): boolean {
    for (const message of this.messages.values()) {
      const isRecent = message.nodeId === nodeId && message.publishedMs >= sinceMs
      if (isRecent && message.outcome === 'open') return true
    }
    return false
  }

  // ---- Channels -------------------------------------------------------------------------------------------------

  channelMade(nodeId: number, topic: string, name: string): void {
    const place = this.place(nodeId, topic)
    if (place.channels.has(name)) return
    const channel = this.channel(topic, name)
    for (const message of this.#messagesOf(place, name)) {
      const isHeldBack = place.unreleased.has(message)
      if (!isHeldBack && message.outcome !== 'open' && !place.between.has(message)) continue
      // The state of an earlier channel with this name does not carry over.
      channel.oweAgain(message).isUnsure = !isHeldBack
    }
    place.channels.set(name, { isPaused: false })
    place.changedMs = this.#now()
    channel.changedMs = this.#now()
    place.release()
  }

  channelDeleted(nodeId: number, topic: string, name: string): void {
    const place = this.place(nodeId, topic)
    const channel = this.channel(topic, name)
    this.emptied(nodeId, topic, name)
    for (const message of place.unreleased) channel.owed.get(message)?.settle(this.#now())
    place.channels.delete(name)
    place.changedMs = this.#now()
    channel.changedMs = this.#now()
  }

  /** @param channel excludes messages that are addressed to other channels. */
  #messagesOf({ nodeId, topic }: TopicPlace, channel?: string): Message[] {
    return [...this.messages.values()].filter(
      (message) =>
        message.nodeId === nodeId &&
        message.topic === topic &&
        (channel === undefined || (message.onlyFor ?? channel) === channel),
    )
  }

  /** An operator seeks a channel to the beginning or the end. */
  sought(nodeId: number, topic: string, name: string, isBack: boolean): void {
    const place = this.place(nodeId, topic)
    const channel = this.channel(topic, name)
    this.emptied(nodeId, topic, name)
    channel.soughtMs = this.#now()
    if (!isBack) return
    const isKept = this.rulesOf(topic).retains && !this.hasLostHistory
    for (const message of this.#messagesOf(place, name)) {
      if (place.unreleased.has(message)) continue
      const isSure = isKept && message.outcome === 'acknowledged' && !place.between.has(message)
      channel.oweAgain(message).isUnsure = !isSure
    }
  }

  /** An operator empties a channel. */
  emptied(nodeId: number, topic: string, name: string): void {
    const place = this.place(nodeId, topic)
    for (const owed of this.channel(topic, name).owed.values()) {
      if (owed.message.nodeId !== nodeId || place.unreleased.has(owed.message)) continue
      // A publish in progress may be stored after the channel is emptied.
      const isUnsure = owed.message.outcome === 'open' || place.between.has(owed.message)
      if (isUnsure) {
        owed.isUnsure = true
        if (owed.message.died !== undefined) owed.message.died.isUnsure = true
      } else if (owed.settledMs === undefined) owed.settle(this.#now(), true)
      owed.release()
    }
  }

  /** An operator turns ordering by key on or off. */
  ordered(nodeId: number, topic: string, isOrdered: boolean): void {
    const place = this.place(nodeId, topic)
    place.orderedMs = isOrdered ? this.#now() : Infinity
    place.changedMs = this.#now()
  }

  topicPaused(nodeId: number, topic: string, isPaused: boolean): void {
    const place = this.place(nodeId, topic)
    place.isPaused = isPaused
    place.changedMs = this.#now()
    for (const message of isPaused ? this.#messagesOf(place) : []) {
      if (message.outcome === 'open') place.between.add(message)
    }
    place.release()
  }

  // ---- Crashes --------------------------------------------------------------------------------------------------

  /** The node's process has died. */
  died(nodeId: number, remembered: Remembered): void {
    const { keeps, isPowerCut, isContested, sureMs, toldMs, keepsLetters } = remembered
    const died = { isPowerCut, sureMs, toldMs: isPowerCut ? -Infinity : toldMs }
    if (isPowerCut) this.isClean = false
    for (const message of this.messages.values()) {
      if (message.nodeId !== nodeId) continue
      if (!keeps(message)) message.mayBeLost = true
      if (isContested) message.isContested = true
    }
    for (const channel of this.#channels.values()) {
      const isSeekSure = channel.soughtMs <= toldMs
      // The next process starts with a full burst allowance for `rate`.
      channel.handedOut.length = 0
      for (const owed of channel.owed.values()) {
        if (owed.servedBy === nodeId) owed.interrupted(died)
        if (!isSeekSure) owed.forgetSeek()
        if (owed.isExhausted && !keepsLetters) owed.isUnsure = true
      }
      if (!isSeekSure) channel.isDoubtful = true
      if (isPowerCut || channel.changedMs > Math.max(sureMs, 0)) channel.isDoubtful = true
    }
  }

  /** The node has restarted. Where the crash may have undone a change, the model takes over the node's actual state. */
  restarted(nodeId: number, broker: Broker, sureMs: number): void {
    for (const place of this.#places.values()) {
      if (place.nodeId !== nodeId) continue
      const topic = broker.find(place.topic)
      const channels = new Map(
        [...(topic?.channels.values() ?? [])].map(({ name, isPaused }) => [name, { isPaused }]),
      )
      const isPaused = topic?.isPaused ?? false
      const isOrdered = topic !== undefined && topic.settings.forChannel().orderBy !== 'off'
      const wasOrdered = place.orderedMs < Infinity
      if (place.changedMs <= sureMs && isOrdered !== wasOrdered) {
        this.break('settings outlive a restart', `${place.topic} has another order_by`)
      }
      if (isOrdered !== wasOrdered) place.orderedMs = isOrdered ? this.#now() : Infinity
      if (place.changedMs <= sureMs && !isSame(place, isPaused, channels)) {
        const found = `${place.topic} has ${describe(isPaused, channels)}`
        const known = describe(place.isPaused, place.channels)
        this.break('topics, channels and pauses outlive a restart', `${found} instead of ${known}`)
      }
      this.#adopt(place, isPaused, channels, place.changedMs <= sureMs)
    }
  }

  #adopt(
    place: TopicPlace,
    isPaused: boolean,
    channels: TopicPlace['channels'],
    isSure: boolean,
  ): void {
    for (const name of place.channels.keys()) {
      if (channels.has(name)) continue
      for (const owed of this.channel(place.topic, name).owed.values()) owed.isUnsure = true
    }
    // The crash may have undone an unpause, and with it the release of messages.
    if (isPaused && !(place.isPaused && isSure)) {
      for (const message of this.#messagesOf(place)) place.between.add(message)
    }
    place.isPaused = isPaused
    place.channels.clear()
    for (const [name, state] of channels) place.channels.set(name, state)
    place.release()
  }
}

function expectedOf(
  conversation: Conversation,
  owed: Owed | undefined,
  nowMs: number,
): Reply['expected'] {
  if (owed?.message.isContested === true) return 'either'
  if (owed?.holder !== conversation) return 'refused'
  return owed.deadlineMs > nowMs ? 'taken' : 'either'
}

function isSame(
  place: TopicPlace,
  isPaused: boolean,
  channels: ReadonlyMap<string, { isPaused: boolean }>,
): boolean {
  if (place.isPaused !== isPaused || place.channels.size !== channels.size) return false
  for (const [name, state] of place.channels) {
    if (channels.get(name)?.isPaused !== state.isPaused) return false
  }
  return true
}

function describe(isPaused: boolean, channels: TopicPlace['channels']): string {
  const names = [...channels].map(([name, state]) => (state.isPaused ? `${name} (paused)` : name))
  return `${isPaused ? 'a pause and ' : ''}channels ${names.toSorted().join(', ') || 'none'}`
}
