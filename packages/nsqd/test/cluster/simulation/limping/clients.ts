// Clients on every machine. Each publishes and consumes every partition through the nsqd of its own machine.

import { TOPIC } from '../clients.ts'
import type { SimulatedCluster } from '../cluster.ts'
import type { Connection } from '../connection.ts'
import type { Message } from '../history.ts'
import type { SimulatedNode } from '../node.ts'

/** All machines consume this channel together. Each also has one to itself. */
export const SHARED = 'shared'
const RETRY_MS = 500
const PUBLISH_MS = [1_000, 4_000] as const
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
  readonly #cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster
  }

  nodeOn(machine: number): SimulatedNode | undefined {
    return this.#cluster.listening.find(({ nodeId }) => nodeId === machine + 1)
  }

  /** Publishes one message at a time, and repeats it until it is acknowledged. */
  produce(machine: number, key: string): void {
    const { timeline, random, history } = this.#cluster
    timeline.after(random.between(...PUBLISH_MS), () => {
      if (!this.isPublishing) return
      const message = history.send(key, true, false, random.chance(0.2) ? 2_000 : 0)
      const sentMs = timeline.now
      const journey = { message, machine, sentMs, ackedMs: Infinity, finishedMs: new Map() }
      this.journeys.push(journey)
      this.#publish(journey)
    })
  }

  #publish(journey: Journey): void {
    const { timeline, history } = this.#cluster
    const { machine, message } = journey
    const retry = (): void => void timeline.after(RETRY_MS, () => this.#publish(journey))
    const connection: Connection | undefined = this.nodeOn(machine)?.connect({
      onOk: () => {
        history.acked(message)
        journey.ackedMs = timeline.now
        connection!.destroy()
      },
      onClosed: () => {
        cancel()
        if (journey.ackedMs === Infinity) retry()
        else this.produce(machine, message.key)
      },
    })
    if (connection === undefined) return retry()
    const cancel = timeline.after(TIMEOUT_MS, () => connection.destroy())
    connection.send(`PUB ${TOPIC}\n`, message.body)
  }

  consume(machine: number, channel: string): void {
    const { timeline, random, history } = this.#cluster
    const retry = (): void => void timeline.after(RETRY_MS, () => this.consume(machine, channel))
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
