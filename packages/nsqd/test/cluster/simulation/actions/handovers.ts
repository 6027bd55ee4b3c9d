import type { Action } from './action.ts'

export const stop: Action = (cluster, node, ms) => {
  void node.stop().then(() => cluster.timeline.after(ms / 4, () => cluster.restart(node)))
}
