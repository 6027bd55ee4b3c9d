// Queries nsqlookupd and nsqd over HTTP and merges the responses. Internal: for nsqadmin and the tools.

export { TRANSPORT } from './admin/transport.ts'
export type { Transport } from './admin/transport.ts'
export type { Params } from './admin/transport.ts'
export { ClusterInfo } from './cluster-info.ts'
export type { ClusterInfoOptions } from './cluster-info.ts'
export { create, tombstone } from './cluster-writes.ts'
export type { NodeResult } from './cluster-writes.ts'
export { featuresOf } from './features.ts'
export type { Feature, NodeFeatures } from './features.ts'
export { gather, warningMessage } from './gather.ts'
export type { PartialResult } from './gather.ts'
export { gossipIn } from './gossip-in.ts'
export type { AbsentNode, GossipView } from './gossip-in.ts'
export type { Latency, Percentile } from './latency.ts'
export { mergeChannel, mergeChannels, mergeTopic } from './merge-stats.ts'
export { compareText, httpAddressOf, tcpAddressOf } from './node-info.ts'
export type { NodeInfo } from './node-info.ts'
export { findLocalLookupd } from './nearest.ts'
export { nsqdSecretOption, readNsqdSecret } from './nsqd-secret.ts'
export type { PartitionSummary } from './admin/types.ts'
export { mergePartitions, partitionsIn, partitionWarnings } from './partitions.ts'
export { replicationIn } from './replication.ts'
export type { AdoptedStream, Replication, SilentStream } from './replication.ts'
export {
  listIn,
  nameIn,
  namesIn,
  numberIn,
  objectIn,
  ShapeError,
  textIn,
  textLike,
} from './shapes.ts'
export type { Json } from './shapes.ts'
export type { ChannelStats, ClientStats, TopicStats } from './stats.ts'
export { SourceError, UpstreamError } from './upstream-error.ts'
