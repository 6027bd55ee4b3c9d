import type { Random } from '@tsq/testing'
import type { Timeline } from '@tsq/testing/simulation'

import type { Connection, ConnectionEvents } from './connection.ts'
import type { History, Message } from './history.ts'
import { MSG_TIMEOUT_MS, type SimulatedNode } from './node.ts'
import { subscribeAtOneAddress, subscribeWithOneReady } from './remote/subscriptions.ts'

export const TOPIC = 'invoices'
/** It has `max_attempts`. */
export const FIRST_CHANNEL = 'billing'
const RECONNECT_MS = 500
/** How long handlers take. All are within the message timeout. */
const QUICK_MS = [1, 20, 300]
const SLOW_MS = [300, 1_500, MSG_TIMEOUT_MS - 500]

export interface ClientContext {
  readonly timeline: Timeline
  readonly random: Random
  readonly history: History
  readonly listening: readonly SimulatedNode[]
  /** Checks a delivery against what only the simulation can see. Returns the leader that sent it, unless that has failed since. */
  checkDelivery(node: SimulatedNode, id: string): SimulatedNode | undefined
}

/** Pipelines a few messages on one connection. After an error or a timeout it repeats those with an id on another node. */
export class Producer {
  isSending = true
  readonly #context: ClientContext
  readonly #name: string
  readonly #hasIds: boolean
  readonly #timeoutMs: number
  #open: Message[] = []
  #connection: Connection | undefined
  #heardMs = 0

  constructor(context: ClientContext, name: string, hasIds: boolean) {
    this.#context = context
    this.#name = name
    this.#hasIds = hasIds
    this.#timeoutMs = context.random.pick([1_000, 4_000, 30_000])
    this.#step()
  }

  get isDone(): boolean {
    return this.#open.length === 0
  }

  #step(): void {
    const { timeline, random, history } = this.#context
    timeline.after(random.pick([2, 10, 30, 200, 1_200]), () => this.#step())
    const hasWaited = timeline.now - this.#heardMs > this.#timeoutMs
    if (this.isDone ? random.chance(0.3) : hasWaited) this.#connection?.destroy()
    if (this.#connection?.isClosed !== false) this.#connect()
    if (!this.isSending || this.#connection?.isClosed !== false || this.#open.length >= 4) return
    if (this.isDone) this.#heardMs = timeline.now
    const key = `${this.#name}${random.below(3)}`
    const padding = random.chance(0.03) ? 9_000 : random.below(40)
    this.#publish(history.send(key, this.#hasIds, random.chance(0.04), padding))
  }

  #connect(): void {
    const { listening, random, history, timeline } = this.#context
    if (listening.length === 0) return
    const retries = this.#open.filter(({ hasId }) => hasId)
    this.#open = []
    this.#heardMs = timeline.now
    const node = random.pick(listening)
    this.#connection = node.connect({
      onError: () => history.refusers.add(node),
      onOk: () => {
        this.#heardMs = timeline.now
        history.acked(this.#open.shift()!)
      },
      onClosed: () => undefined,
    })
    for (const message of retries) this.#publish(message)
  }

  #publish(message: Message): void {
    this.#open.push(message)
    this.#connection!.send(`PUB ${TOPIC}\n`, message.body)
  }
}

/** Stays subscribed on every node. */
export function subscribeEverywhere(
  context: ClientContext,
  target: string,
  eventsFor: (node: SimulatedNode, send: (line: string) => void) => Partial<ConnectionEvents>,
): void {
  const connected = new Set<SimulatedNode>()
  const connectAll = () => {
    context.timeline.after(RECONNECT_MS, connectAll)
    for (const node of context.listening.filter((one) => !connected.has(one))) {
      connected.add(node)
      const events = eventsFor(node, (line) => connection.send(line))
      const connection = node.connect({ ...events, onClosed: () => connected.delete(node) })
      connection.send(`SUB ${target}\nRDY ${context.random.pick([1, 3, 50])}\n`)
    }
  }
  connectAll()
}

/** @param onCreated called when the first SUB is answered. */
export function consume(context: ClientContext, channel: string, onCreated?: () => void): void {
  const { history, timeline, random } = context
  let created = onCreated
  const subscribe = random.pick([subscribeEverywhere, subscribeAtOneAddress, subscribeWithOneReady])
  subscribe(context, `${TOPIC} ${channel}`, (node, send) => ({
    onOk: () => {
      history.subscribed(channel)
      created?.()
      created = undefined
    },
    onMessage: (id, body) => {
      const leader = context.checkDelivery(node, id)
      const message = history.delivered(channel, id, body)
      const isPoison = message.isPoison && channel === FIRST_CHANNEL
      // On that channel any failed delivery may be the last.
      if (channel === FIRST_CHANNEL && isPoison) history.settled(channel, message)
      const { handlers } = history
      const ms = random.pick(timeline.now < handlers.slowUntilMs ? SLOW_MS : QUICK_MS)
      const end = handlers.begin(`${message.key} on ${channel}`, leader)
      timeline.after(ms, () => {
        end()
        if (isPoison || (channel !== FIRST_CHANNEL && random.chance(0.05))) {
          send(`REQ ${id} ${random.pick([0, 200])}\n`)
          return
        }
        history.settled(channel, message)
        send(`FIN ${id}\n`)
      })
    },
  }))
}

export function consumeDeadLetters(context: ClientContext): void {
  subscribeEverywhere(context, `${TOPIC}.${FIRST_CHANNEL}.dead kept`, (_, send) => ({
    onMessage: (id, body) => {
      context.history.deadLetter(id, body)
      send(`FIN ${id}\n`)
    },
  }))
}
