// Clients on every machine. Each publishes and consumes through the nsqd of its own machine.

import { Partitioner } from '@tsq/broker'

import { TOPIC } from '../clients.ts'
import type { SimulatedCluster } from '../cluster.ts'
import type { Connection } from '../connection.ts'
import type { Message } from '../history.ts'
import type { SimulatedNode } from '../node.ts'
import { type Load, PARTITIONS, type Producer } from './load.ts'

export const ORDER_BY = 'json:/key'
/** Several machines consume this channel together. Some also have one to themselves. */
export const SHARED = 'shared'
const RETRY_MS = 500
/** Longer than `--quorum-timeout`, so that nsqd answers first if it can. */
const TIMEOUT_MS = 20_000
/** Long enough that a fault often finds a message in flight. */
const SHARED_HANDLER_MS = [1, 800] as const

export const channelOf = (machine: number): string => `machine${machine}`

/** What happened to one message, and when. */
export interface Journey {
  readonly message: Message
  readonly machine: number
  readonly sentMs: number
  ackedMs: number
  /** By channel, when it was first finished. */
  readonly finishedMs: Map<string, number>
}

export class Clients {
  /** By message number. */
  readonly journeys: Journey[] = []
  isPublishing = true
  /** When the fault is to begin. */
  readonly #faultMs: number
  readonly #cluster: SimulatedCluster
  readonly #load: Load
  /** How many have messages left to publish. */
  #producers: number

  /** The channels must exist. */
  constructor(cluster: SimulatedCluster, load: Load) {
    this.#cluster = cluster
    this.#load = load
    this.#producers = load.producers.length
    this.#faultMs = cluster.timeline.now + load.leadMs
    for (const machine of load.sharers) this.#consume(machine, SHARED)
    for (const machine of load.owners) this.#consume(machine, channelOf(machine))
    for (const producer of load.producers) this.#produce(producer, keyOf(producer))
  }

  /** Whether no message is left to publish, and all have arrived everywhere. */
  get isDone(): boolean {
    if (this.isPublishing && this.#producers > 0) return false
    return this.journeys.every((one) => this.arrivalMs(one) < Infinity)
  }

  /** When it had been acknowledged, and finished on the shared channel and on those of these machines. */
  arrivalMs({ ackedMs, finishedMs }: Journey, machines = this.#load.owners): number {
    const owners = this.#load.owners.filter((one) => machines.includes(one))
    const channels = [SHARED, ...owners.map(channelOf)]
    return Math.max(ackedMs, ...channels.map((channel) => finishedMs.get(channel) ?? Infinity))
  }

  nodeOn(machine: number): SimulatedNode | undefined {
    return this.#cluster.listening.find(({ nodeId }) => nodeId === machine + 1)
  }

  /** Publishes one message at a time, and repeats it until it is acknowledged. */
  #produce(producer: Producer, key: string): void {
    const { timeline, random, history } = this.#cluster
    const { machine } = producer
    const pauseMs = producer.pauseMs(timeline.now - this.#faultMs)
    if (pauseMs === undefined) {
      this.#producers -= 1
      return
    }
    timeline.after(pauseMs, () => {
      if (!this.isPublishing) return
      const padding = random.chance(this.#load.largeChance) ? 2_000 : 0
      const message = history.send(key, true, false, padding)
      const sentMs = timeline.now
      const journey = { message, machine, sentMs, ackedMs: Infinity, finishedMs: new Map() }
      this.journeys.push(journey)
      this.#publish(journey, () => this.#produce(producer, key))
    })
  }

  #publish(journey: Journey, onAcked: () => void): void {
    const { timeline, history } = this.#cluster
    const { machine, message } = journey
    const retry = (): void => void timeline.after(RETRY_MS, () => this.#publish(journey, onAcked))
    const connection: Connection | undefined = this.nodeOn(machine)?.connect({
      onOk: () => {
        history.acked(message)
        journey.ackedMs = timeline.now
        connection!.destroy()
      },
      onClosed: () => {
        cancel()
        if (journey.ackedMs === Infinity) retry()
        else onAcked()
      },
    })
    if (connection === undefined) return retry()
    const cancel = timeline.after(TIMEOUT_MS, () => connection.destroy())
    connection.send(`PUB ${TOPIC}\n`, message.body)
  }

  #consume(machine: number, channel: string): void {
    const { timeline, random, history } = this.#cluster
    const retry = (): void => void timeline.after(RETRY_MS, () => this.#consume(machine, channel))
    const node = this.nodeOn(machine)
    if (node === undefined) return retry()
    const connection: Connection = node.connect({
      onMessage: (id, body) => {
        this.#cluster.checkDelivery(node, id)
        const message = history.delivered(channel, id, body)
        timeline.after(channel === SHARED ? random.between(...SHARED_HANDLER_MS) : 1, () => {
          const { finishedMs } = this.journeys[message.number]!
          if (!finishedMs.has(channel)) finishedMs.set(channel, timeline.now)
          history.settled(channel, message)
          connection.send(`FIN ${id}\n`)
        })
      },
      onClosed: retry,
    })
    connection.send(`SUB ${TOPIC} ${channel}\nRDY 20\n`)
  }
}

/** A key of the producer's partition that no other machine uses. */
function keyOf({ machine, partition }: Producer): string {
  const partitioner = new Partitioner(PARTITIONS, ORDER_BY, 'off', true)
  for (let i = 0; ; i++) {
    const key = `${machine}-${i}`
    const body = Buffer.from(JSON.stringify({ key }))
    if (partitioner.partitionOf(body, 0, 0, body.length) === partition) return key
  }
}
