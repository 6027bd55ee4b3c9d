// Operators' requests that are repeated, or sent while discovery fails. None of them may lose a message.

import type { Registrations } from '../../../../src/lookup/lookupds.ts'
import { type RequestOptions, send } from '../../operator.ts'
import type { SimulatedCluster } from '../cluster.ts'
import { FIRST_CHANNEL, TOPIC } from '../clients.ts'
import type { SimulatedNode } from '../node.ts'
import type { Action } from './action.ts'

const HOUR_MS = 3_600_000

/** Resolves to the response. Never, if the node dies first. */
function request(
  { history }: SimulatedCluster,
  node: SimulatedNode,
  target: string,
  options?: RequestOptions,
) {
  if (!node.isListening) return Promise.resolve('refused')
  return send(node, target, options).catch((error: Error) => {
    history.violations.push(`${target} failed: ${error.stack}`)
    return 'failed'
  })
}

/** A tombstone script retries while nsqlookupd is slow, recovers, or lets the tombstone expire. */
export const tombstoneWithoutDiscovery: Action = (cluster, node, ms) => {
  const { history, random, timeline } = cluster
  const failing = { registrations: [], doubts: ['no response'] }
  const found = { registrations: ['tombstoned' as const], doubts: [] }
  const expired = { registrations: ['listed' as const], doubts: [] }
  /** Resolves to whether the node had the topic open, and so has considered the request. */
  async function attempt(lookup: Registrations) {
    const catalog = node.replication.coordinator?.catalog
    if (catalog === undefined) return false
    const response = await request(cluster, node, '/topic/delete', { lookup })
    if (catalog.get(TOPIC)?.layout === undefined)
      history.violations.push(`a tombstone of ${node.name} has deleted the topic`)
    return response === 'OK' || response === '503 AMBIGUOUS_DELETE'
  }
  async function run() {
    if (!(await attempt(random.pick([failing, found])))) return
    timeline.after(ms, () => void attempt(random.pick([failing, found])))
    timeline.after(31_000, () => void attempt(expired))
  }
  void run()
}

/** A script sends a request again, to any node, also long after it has succeeded. It must not undo what happened in between. */
export const repeatRequest: Action = (cluster, node, ms) => {
  const { history, random, timeline } = cluster
  const id = `request_id=${random.below(2 ** 30)}`
  const channel = `channel=${FIRST_CHANNEL}`
  const [target, options] = random.pick<[string, RequestOptions?]>([
    [`/channel/create?${channel}&from=end&${id}`],
    [`/channel/unpause?${channel}&${id}`],
    [`/topic/settings?discard=true&${id}`, { settings: { retain_for: '1m' } }],
    [`/topic/settings?max_pause=${ms}ms&${id}`, { settings: { partitions: random.between(1, 4) } }],
  ])
  const repeat = async () => {
    const other = random.pick([node, ...cluster.listening])
    await request(cluster, other, target, options)
    const requests = other.replication.coordinator?.catalog.get(TOPIC)?.requests ?? []
    if (new Set(requests).size < requests.length)
      history.violations.push(`applied twice: ${target}`)
  }
  void request(cluster, node, target, options)
  for (const afterMs of [0, ms / 2, ms]) timeline.after(afterMs, () => void repeat())
}

/** Starts a change of the partition count with a long pause, and cancels it through another node. Publishes must resume. */
export const cancelResize: Action = (cluster, node, ms) => {
  const { random, timeline } = cluster
  const settings = { partitions: random.between(1, 5) }
  void request(cluster, node, '/topic/settings?max_pause=1h', { settings })
  let attempts = 0
  function cancel() {
    // Each attempt goes to another node, since one whose `--replicated-topics` leaves the topic out refuses.
    const other = cluster.listening.at(-1 - (attempts++ % cluster.listening.length))
    const layout = other?.replication.coordinator?.catalog.get(TOPIC)?.layout
    if (other !== undefined && layout?.resize !== undefined) {
      void request(cluster, other, '/topic/settings', {
        settings: { partitions: layout.partitions.length },
      })
    }
    timeline.after(5_000, cancel)
  }
  timeline.after(ms, cancel)
}

/**
 * Sets a node's wall clock forward or back, and resizes through it or another node. The window itself is in wall
 * time, so the steps of a scenario stay below `dedupe_for` together.
 */
export const shiftClock: Action = (cluster, node, ms) => {
  const { random } = cluster
  node.clock.shiftWall(random.pick([-1, 1]) * random.pick([10_000, 120_000, HOUR_MS / 8]))
  const settings = { partitions: random.between(1, 5) }
  void request(cluster, random.pick(cluster.listening), `/topic/settings?max_pause=${ms}ms`, {
    settings,
  })
}
