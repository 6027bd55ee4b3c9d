/** The metrics of a topic, channel, node or the cluster at one time. Rates are per second. */
export class QueueStats {
  depth = 0
  backendDepth = 0
  inFlight = 0
  deferred = 0
  messages = 0
  channels = 0
  clients = 0
  nodes = 0
  /** Number of nodes on which it is replicated. */
  replicatedNodes = 0
  /** The lowest level on its nodes. */
  durability: string | undefined
  hasDurabilityGap = false
  isPaused = false
  /** Age of the oldest waiting message; -1 if no node reports it. */
  oldestMs = -1
  publish = 0
  deliver = 0
  finish = 0
  requeue = 0
  timeout = 0
  /** Mean over the nodes by quantile, in nanoseconds; empty if nsqd doesn't measure it. */
  latency: ReadonlyMap<number, number> = NO_LATENCY

  /** Adds the rates of a part. The caller adds up depths. */
  addTraffic(part: QueueStats): void {
    this.inFlight += part.inFlight
    this.deferred += part.deferred
    this.clients += part.clients
    this.deliver += part.deliver
    this.finish += part.finish
    this.requeue += part.requeue
    this.timeout += part.timeout
  }

  /** Keeps the rates of an earlier sample, because too little time has passed for new ones. */
  keepRates(earlier: QueueStats): void {
    this.publish = earlier.publish
    this.deliver = earlier.deliver
    this.finish = earlier.finish
    this.requeue = earlier.requeue
    this.timeout = earlier.timeout
  }

  /** Whether messages wait or move. */
  get isBusy(): boolean {
    return this.depth + this.inFlight + this.deferred + this.publish + this.deliver > 0
  }
}

export const NO_LATENCY: ReadonlyMap<number, number> = new Map()

/** Averages the percentiles of several nodes, weighted by how many messages each has seen. */
export class LatencySum {
  readonly #byQuantile = new Map<number, { sum: number; weight: number }>()

  add(quantile: number, value: number, count: number): void {
    const known = this.#byQuantile.get(quantile)
    if (known === undefined) this.#byQuantile.set(quantile, { sum: value * count, weight: count })
    else {
      known.sum += value * count
      known.weight += count
    }
  }

  get means(): ReadonlyMap<number, number> {
    const means = new Map<number, number>()
    for (const [quantile, { sum, weight }] of this.#byQuantile) {
      if (weight > 0) means.set(quantile, sum / weight)
    }
    return means
  }
}
