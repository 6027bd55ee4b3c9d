// Real clusters of nsqd and NATS processes, on loopback or in network namespaces.

export { Network } from './network.ts'
export type { NetworkNode } from './network.ts'
export { ReplicatedCluster } from './replicated-cluster.ts'
export type { ClusterOptions } from './replicated-cluster.ts'
export type { ReplicatedNode, ReplicationStats } from './replicated-node.ts'
