// Hot: `respond` runs for every response in a channel with several sources.

import { assert } from '../../base/assert.ts'
import type { ChannelLog } from '../channel-log.ts'
import { type Subscriber, totalInFlight } from '../consumers/subscriber.ts'
import type { AnyOutcome, AnyResponse } from '../responses/verbs.ts'
import { LogSource } from './log-source.ts'
import { type RemoteSource, respondRemotely } from './remote.ts'

type Source = LogSource | RemoteSource

/**
 * Where a channel's messages come from: its logs on this node, and the partitions that other nodes
 * lead. This class lets the sources take turns, and finds the source that a response is for.
 */
export class Sources {
  /**
   * The logs on this node, starting with the node's own. The array is replaced when a log is added
   * or removed.
   */
  logs: readonly ChannelLog[]
  /** Whether the node's own log is the only source. */
  isSingle = true
  readonly #subscribers: readonly Subscriber[]
  /** One for each of {@link logs}, in the same order. */
  #local: readonly LogSource[]
  /**
   * The remote sources, oldest first. If two successive leaders delivered the same message, the
   * consumer's responses are matched to them in this order.
   */
  readonly #remotes: RemoteSource[] = []
  /**
   * The order of turns. A source that has delivered moves to the end, so that a long backlog cannot
   * starve the others.
   */
  readonly #order: Source[]
  /** Whether the channel has ever had a second log. */
  #isLinked = false

  /** @param subscribers the channel's own list, which the channel keeps up to date. */
  constructor(own: ChannelLog, subscribers: readonly Subscriber[]) {
    this.logs = [own]
    this.#subscribers = subscribers
    this.#local = [new LogSource(own, subscribers, false)]
    this.#order = [...this.#local]
  }

  // ---- Adding and removing --------------------------------------------------------------------------------------

  /** Part of `Channel.addLog`, which must have applied the channel's settings to the log. */
  addLog(log: ChannelLog): void {
    const source = new LogSource(log, this.#subscribers, true)
    this.#isLinked = true
    this.#add(source)
    this.#setLocal([...this.#local, source])
    for (const subscriber of this.#subscribers) source.subscribe(subscriber)
  }

  /** Part of `Channel.removeLog`. */
  removeLog(log: ChannelLog): void {
    const source = this.#local[this.logs.indexOf(log)]!
    this.#remove(source)
    this.#setLocal(this.#local.filter((other) => other !== source))
    log.remoteConsumers?.close()
    for (const one of this.#subscribers) source.unsubscribe(one, totalInFlight(one))
  }

  addRemote(source: RemoteSource): void {
    this.#add(source)
    this.#remotes.push(source)
  }

  removeRemote(source: RemoteSource): void {
    this.#remove(source)
    this.#remotes.splice(this.#remotes.indexOf(source), 1)
  }

  #add(source: Source): void {
    this.#order.push(source)
    this.isSingle = false
  }

  #remove(source: Source): void {
    const at = this.#order.indexOf(source)
    assert(at !== -1, 'a source is removed once')
    this.#order.splice(at, 1)
    this.isSingle = this.#order.length === 1
  }

  #setLocal(local: readonly LogSource[]): void {
    this.#local = local
    this.logs = local.map(({ log }) => log)
    this.linkKeys()
  }

  /**
   * Connects the logs' key schedulers, so that `max_per_key` applies across all logs.
   * Call this after a change of settings, which may have replaced the schedulers.
   */
  linkKeys(): void {
    if (!this.#isLinked) return
    const fair = this.#order.filter(isLocal).filter(({ log }) => log.settings.fairBy !== 'off')
    const lanes = fair.map(({ log }) => log.scheduler!.index.lanes)
    for (const [i, source] of fair.entries()) {
      lanes[i]!.setPeers(lanes)
      // Let the other logs go first when this log frees a slot. Otherwise one log could take every
      // slot of a key that is at its limit.
      lanes[i]!.onPeerFreed = () => this.#moveToEnd(source)
    }
  }

  // ---- Subscribers ----------------------------------------------------------------------------------------------

  subscribe(subscriber: Subscriber): void {
    for (const source of this.#local) source.subscribe(subscriber)
  }

  /** @param inFlight how many messages the subscriber had in flight, from all sources. */
  unsubscribe(subscriber: Subscriber, inFlight: number): void {
    for (const source of this.#local) source.unsubscribe(subscriber, inFlight)
    for (const source of this.#remotes) source.unsubscribe(subscriber, inFlight)
  }

  /**
   * The object that represents a subscriber in one of the {@link logs}; undefined if the log does
   * not know the subscriber.
   */
  proxyOf(log: ChannelLog, subscriber: Subscriber): Subscriber | undefined {
    return this.#local[this.logs.indexOf(log)]?.proxyOf(subscriber)
  }

  /** The number of messages from other nodes that the subscribers have in flight. */
  get remoteInFlightCount(): number {
    return this.#remotes.reduce((sum, source) => sum + source.inFlightCount, 0)
  }

  // ---- Turns ----------------------------------------------------------------------------------------------------

  dispatch(hasPriorities: boolean): void {
    for (const source of this.#local) if (source.log.hasUrgent) this.#moveToFront(source)
    if (hasPriorities) this.#sortByPriority()
    for (const source of this.#order.slice()) {
      let hasDelivered = true
      try {
        hasDelivered = source.dispatch()
      } finally {
        // A source that threw also moves to the end, so that it cannot block the others in every
        // turn.
        if (hasDelivered) this.#moveToEnd(source)
      }
    }
  }

  #moveToFront(source: Source): void {
    this.#order.unshift(...this.#order.splice(this.#order.indexOf(source), 1))
  }

  #moveToEnd(source: Source): void {
    this.#order.push(...this.#order.splice(this.#order.indexOf(source), 1))
  }

  /**
   * Sorts this node's logs by the priority of their next message, within the places that they hold
   * in the order of turns. The new order must persist. Otherwise an empty log would stay at the
   * front and lend its place to another local log in every turn, and no other node would get a
   * turn.
   */
  #sortByPriority(): void {
    const local = this.#order
      .filter(isLocal)
      .toSorted(
        (a, b) =>
          Number(nextPriorityOf(a) > nextPriorityOf(b)) -
          Number(nextPriorityOf(a) < nextPriorityOf(b)),
      )
    const order = this.#order
    for (let i = 0; i < order.length; i++) if (isLocal(order[i]!)) order[i] = local.shift()!
  }

  // ---- Responses ------------------------------------------------------------------------------------------------

  /**
   * Offers a response to each source until one accepts it. If none does, the refusal of a log that
   * knows the message is preferred.
   *
   * An id does not identify its log. A log that was restored from a backup still accepts the id
   * prefix of the original log, but has different messages under the same sequence numbers. This
   * node may serve both logs. So no refusal is final, and the node's own log is asked last, because
   * only that log can have been restored.
   */
  respond(
    by: Subscriber | undefined,
    source: Buffer,
    offset: number,
    response: AnyResponse,
  ): AnyOutcome {
    const local = this.#local
    let best: AnyOutcome | undefined
    for (let i = 1; i < local.length && !isAccepted(best); i++) {
      best = betterOf(best, local[i]!.respond(by, source, offset, response))
    }
    // After a failover, the subscriber may have the message from both the old and the new leader.
    // Each FIN finishes one copy, but a TOUCH must extend all copies.
    for (const remote of this.#remotes) {
      if (by === undefined || (isAccepted(best) && response.verb !== 'touch')) break
      if (respondRemotely(remote, by, source, offset, response)) best = 'done'
    }
    return isAccepted(best) ? best : betterOf(best, local[0]!.respond(by, source, offset, response))
  }
}

function isAccepted(outcome: AnyOutcome | undefined): outcome is 'done' | 'unsaved' {
  return outcome === 'done' || outcome === 'unsaved'
}

/**
 * Chooses between two outcomes. An earlier refusal is kept if the next log does not know the
 * message.
 */
function betterOf(refusal: AnyOutcome | undefined, next: AnyOutcome): AnyOutcome {
  return next === 'not in flight' || next === 'elsewhere' ? (refusal ?? next) : next
}

function isLocal(source: Source): source is LogSource {
  return source instanceof LogSource
}

function nextPriorityOf({ log }: LogSource): number {
  // A deleted channel has no scheduler, but may still get a turn that it had requested.
  return log.scheduler?.index.lanes.nextPriority ?? Infinity
}
