// What happened to each message, on the wire and in user code, and the invariants over it.

import type { Tap } from './network.ts'

/** The body of every message. */
export interface Job {
  readonly n: number
  readonly key: string
}

export interface Trace {
  /** Publishes with the same value must arrive in call order. */
  readonly lane: string
  /** Publishes with the same value must arrive at one node. */
  readonly route: string | undefined
  isAcknowledged: boolean
  /** How often it has arrived at a node. */
  arrivals: number
  /** How often user code has started with it, and how many of those calls are still running. */
  starts: number
  running: number
  /** Also set when it is rejected. */
  isFinished: boolean
  /** Whether user code or a schema has dead-lettered it. */
  isRejected: boolean
  /** Whether a handler has taken longer than nsqd allows, so that deliveries may overlap and its REQ may hit a later one. */
  wasLate: boolean
  /** Whether it was in flight during a fault, which may cost it attempts. */
  metFault: boolean
}

const FRAME_TYPE_ERROR = 1
const FRAME_TYPE_MESSAGE = 2

export class History {
  readonly violations: string[] = []
  readonly traces: Trace[] = []
  /** Whether a fault that affects every delivery is in progress. */
  isFaulty: () => boolean = () => false
  readonly #lastInLane = new Map<string, number>()
  readonly #nodeOfRoute = new Map<string, string>()

  check(holds: boolean, invariant: string, detail = ''): void {
    if (!holds) this.violations.push(`${invariant}${detail && `: ${detail}`}`)
  }

  newJob(key: string, lane: string, route: string | undefined): Job {
    const flags = {
      isAcknowledged: false,
      isFinished: false,
      isRejected: false,
      wasLate: false,
      metFault: false,
    }
    return {
      n: this.traces.push({ lane, route, arrivals: 0, starts: 0, running: 0, ...flags }) - 1,
      key,
    }
  }

  onStart({ n }: Job): Trace {
    const trace = this.traces[n]!
    const mayRepeat = trace.metFault || trace.wasLate || trace.arrivals > 1
    const repeats = trace.isFinished || trace.running > 0
    this.check(mayRepeat || !repeats, 'a message that is handled in time is handled once', `${n}`)
    trace.starts++
    trace.running++
    return trace
  }

  /** @param inFlight kept up to date with the connection's unanswered messages, by id. */
  tap(node: string, inFlight: Map<string, Trace>): Tap {
    return {
      onRead: (bytes) => {
        const text = bytes.toString('latin1')
        for (const [, n] of text.matchAll(/\{"n":(\d+)/g)) this.#onArrival(node, Number(n))
        for (const [, id] of text.matchAll(/^(?:FIN|REQ) (\w{16})/gm)) inFlight.delete(id!)
      },
      onWrite: (bytes) => {
        for (let at = 0; at < bytes.length; at += 4 + bytes.readInt32BE(at)) {
          const type = bytes.readInt32BE(at + 4)
          const data = bytes.subarray(at + 8, at + 4 + bytes.readInt32BE(at))
          if (type === FRAME_TYPE_MESSAGE) this.#onDelivery(data, inFlight)
          if (type !== FRAME_TYPE_ERROR) continue
          const text = data.toString()
          this.check(
            /^E_((FIN|REQ|TOUCH)_FAILED|LEASE_LOST)/.test(text),
            'every command is valid',
            text,
          )
        }
      },
    }
  }

  #onArrival(node: string, n: number): void {
    const trace = this.traces[n]!
    const { lane, route } = trace
    if (route !== undefined) {
      const firstNode = this.#nodeOfRoute.get(route) ?? node
      this.#nodeOfRoute.set(route, firstNode)
      this.check(
        firstNode === node,
        'a key stays on a reachable node',
        `${n} at ${node}, not ${firstNode}`,
      )
    }
    if (++trace.arrivals > 1) return
    const last = this.#lastInLane.get(lane) ?? -1
    this.check(n > last, 'publishes keep their call order', `${n} after ${last}`)
    this.#lastInLane.set(lane, n)
  }

  #onDelivery(data: Buffer, inFlight: Map<string, Trace>): void {
    const n = Number(/\{"n":(\d+)/.exec(data.toString('latin1', 26))![1])
    const trace = this.traces[n]!
    const attempts = data.readUInt16BE(8)
    inFlight.set(data.toString('latin1', 10, 26), trace)
    trace.metFault ||= this.isFaulty()
    this.check(
      trace.metFault || trace.wasLate || attempts <= trace.starts + 1,
      'a message that no handler saw costs no attempt',
      `${n} has attempt ${attempts} after ${trace.starts} starts`,
    )
  }
}
