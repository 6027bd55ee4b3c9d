import type { Action } from './action.ts'

export const FAULTS: Readonly<Record<string, Action>> = {
  kill(cluster, node, ms) {
    node.kill()
    cluster.timeline.after(ms, () => cluster.restart(node))
  },
  replace(cluster, node, ms) {
    node.kill()
    cluster.timeline.after(ms, () => cluster.add())
  },
  stall: (_, node, ms) => node.clock.pauseFor(ms),
  cut: ({ timeline }, node, ms) => (node.link.cutUntilMs = timeline.now + ms),
  delayResponses: ({ timeline }, node, ms) => (node.link.deafUntilMs = timeline.now + ms),
  loseQuorum: ({ timeline, nats }, _, ms) => (nats.noQuorumUntilMs = timeline.now + ms),
}
