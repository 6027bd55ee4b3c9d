// What operators do to a topic or to a node's flags.

import { PublishFailure } from '@tsq/broker'
import { MemoryBroker } from '@tsq/broker/testing'
import { ChangeRefused } from '@tsq/cluster'
import type { TopicName } from '@tsq/protocol'

import { TOPIC } from '../clients.ts'
import type { Action } from './action.ts'

const NAME = TOPIC as TopicName

/** Sends the request to several nodes, as `tsq topic set` does. Faults may make it fail, but not refuse it. */
export const resize: Action = ({ history, listening, random }, node, ms) => {
  const values = { partitions: random.between(1, 5) }
  const options = { requestId: String(random.below(2 ** 30)), maxPauseMs: ms }
  for (const { replication } of listening.filter((one) => one === node || random.chance(0.5))) {
    // A node that has not reached NATS yet has no coordinator.
    replication.coordinator?.operations
      .change(NAME, { kind: 'set', values }, options)
      .catch((error: unknown) => {
        if (error instanceof ChangeRefused || error instanceof TypeError)
          history.violations.push(error.stack!)
      })
  }
}

export const tombstone: Action = (_, node) =>
  node.replication.coordinator?.departure.standDown(NAME)

/** Runs the data path without `--replicate-to`, where a client publishes and turns the guarantees off. */
export const restartUnreplicated: Action = (cluster, node, ms) => {
  node.kill()
  const alone = new MemoryBroker({ nodeId: node.nodeId }, node.files.afterKill())
  alone.clock.setWall(node.clock.wallMs())
  const topic = alone.find(TOPIC)
  try {
    if (topic?.openPublisher()) cluster.history.violations.push(`${node.name} publishes alone`)
  } catch (error) {
    if (!(error instanceof PublishFailure)) throw error
  }
  topic?.changeSettings({ order_by: 'off', dedupe_by: 'off' })
  cluster.timeline.after(ms, () => cluster.add(node.nodeId, alone.files.afterKill()))
}

/** Restarts with a `--replicated-topics` that leaves the topic out, and at first without NATS. */
export const restartUnselected: Action = (cluster, node, ms) => {
  const { timeline } = cluster
  node.kill()
  timeline.after(ms / 4, () => {
    cluster.restart(node, { replicatedTopics: 'other' }).link.cutUntilMs = timeline.now + ms
  })
}
