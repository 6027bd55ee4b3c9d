// Consumers that are ready on only one node, and so depend on it to fetch the other partitions.

import type { Random } from '@tsq/testing'
import type { Timeline } from '@tsq/testing/simulation'

import type { Connection, ConnectionEvents } from '../connection.ts'
import type { History } from '../history.ts'
import type { SimulatedNode } from '../node.ts'

const RECONNECT_MS = 500
/** A running node has read a command after this time. */
const COMMAND_MS = 2

interface Context {
  readonly timeline: Timeline
  readonly random: Random
  readonly history: History
  readonly listening: readonly SimulatedNode[]
}

type EventsFor = (node: SimulatedNode, send: (line: string) => void) => Partial<ConnectionEvents>

/** A subscribed connection that checks each delivery against its RDY count. */
class CheckedConnection {
  readonly #node: SimulatedNode
  readonly #connection: Connection
  /** The last count that the node has certainly read, and the later ones. */
  readonly #counts = [0]
  #unanswered = 0

  constructor({ history }: Context, node: SimulatedNode, target: string, eventsFor: EventsFor) {
    const events = eventsFor(node, (response) => {
      this.#unanswered -= 1
      this.#connection.send(response)
    })
    this.#node = node
    this.#connection = node.connect({
      ...events,
      onMessage: (id, body, attempts) => {
        // The messages of a shard that the node has lost no longer count.
        if (++this.#unanswered > Math.max(...this.#counts) && !node.hasFailed) {
          history.violations.push(`RDY exceeded: ${id} by ${node.name}`)
        }
        events.onMessage?.(id, body, attempts)
      },
      onClosed: () => undefined,
    })
    this.#connection.send(`SUB ${target}\n`)
  }

  get isClosed(): boolean {
    return this.#connection.isClosed
  }

  setReady(count: number): void {
    const { clock } = this.#node
    this.#counts.push(count)
    this.#connection.send(`RDY ${count}\n`)
    // Twice, since a stalled node runs the first together with the command.
    clock.after(COMMAND_MS, () => clock.after(COMMAND_MS, () => this.#counts.shift()))
  }
}

/** Keeps one connection, as through a load balancer. */
export function subscribeAtOneAddress(
  context: Context,
  target: string,
  eventsFor: EventsFor,
): void {
  const { timeline, random } = context
  let connection: CheckedConnection | undefined
  const step = (): void => {
    timeline.after(RECONNECT_MS, step)
    if (connection?.isClosed === false || context.listening.length === 0) return
    connection = new CheckedConnection(context, random.pick(context.listening), target, eventsFor)
    connection.setReady(random.pick([1, 3, 50]))
  }
  step()
}

/** Connects to every node and has one RDY, which it moves now and then, as go-nsq and pynsq do by default. */
export function subscribeWithOneReady(
  context: Context,
  target: string,
  eventsFor: EventsFor,
): void {
  const { timeline, random } = context
  const connections = new Map<SimulatedNode, CheckedConnection>()
  const moveChance = random.pick([0, 0.1, 0.5])
  let ready: CheckedConnection | undefined
  const step = (): void => {
    timeline.after(RECONNECT_MS, step)
    const { listening } = context
    for (const node of listening.filter((one) => connections.get(one)?.isClosed !== false)) {
      connections.set(node, new CheckedConnection(context, node, target, eventsFor))
    }
    if (listening.length === 0 || (ready?.isClosed === false && !random.chance(moveChance))) return
    ready?.setReady(0)
    ready = connections.get(random.pick(listening))!
    ready.setReady(1)
  }
  step()
}
