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
  cutDirect: ({ timeline }, node, ms) => (node.network.cutUntilMs = timeline.now + ms),
  isolate({ timeline }, { link, network }, ms) {
    link.cutUntilMs = network.cutUntilMs = timeline.now + ms
  },
  resetDirect({ timeline }, node, ms) {
    for (let atMs = 0; atMs < ms; atMs += 333) timeline.after(atMs, () => node.network.reset())
  },
  delayResponses: ({ timeline }, node, ms) => (node.link.deafUntilMs = timeline.now + ms),
  elect: ({ nats }, _, ms) => nats.elect([...nats.shards.byName.keys()], ms),
  loseQuorum: ({ timeline, nats }, _, ms) => (nats.noQuorumUntilMs = timeline.now + ms),
}
