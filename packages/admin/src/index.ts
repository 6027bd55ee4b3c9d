// Queries nsqlookupd and nsqd over HTTP and merges the responses. Internal: for nsqadmin and the tools.

export { TRANSPORT } from './api/transport.ts'
export type { Transport } from './api/transport.ts'
export type { Params } from './api/transport.ts'
export { ClusterInfo } from './cluster-info.ts'
export type { ClusterInfoOptions } from './cluster-info.ts'
export { create, tombstone } from './cluster-writes.ts'
export type { NodeResult } from './cluster-writes.ts'
export { featuresOf } from './features.ts'
export type { Feature, NodeFeatures } from './features.ts'
export { gather, warningMessage } from './http/gather.ts'
export type { PartialResult } from './http/gather.ts'
export { partlyReplicatedTopics } from './findings/differences.ts'
export { bySeverity, finding, listed, withCommonAdvice } from './findings/finding.ts'
export type { Finding } from './findings/finding.ts'
export { COMMON_ADVICE, FINDINGS } from './findings/table.ts'
export type { Declaration } from './findings/table.ts'
export { loggedBy, loggedFindings } from './findings/flow/logged.ts'
export { gossipFindings, suspicionsOf } from './findings/gossip.ts'
export { clusterFindings } from './findings/index.ts'
export { unreachedServersOf } from './findings/faults/links.ts'
export { majorityProblemOf } from './findings/members.ts'
export { catchUpOf, laggingServerOf, natsServersOf } from './findings/nats.ts'
export { queueFindings } from './findings/queues.ts'
export { replicationFindings } from './findings/replication.ts'
export { reportOf } from './findings/report.ts'
export type { NodeReport, RequestTimes } from './findings/report.ts'
export { partitionsOf, STANDBY_LAG_MS } from './findings/topics.ts'
export { departedWarnings, departureAges } from './api/departed.ts'
export { missedNodes } from './api/missed-nodes.ts'
export { summaryOf, totalsOf } from './api/operations/stats.ts'
export type { SurveyResult } from './survey.ts'
export { clusterStatus } from './status.ts'
export type { ClusterStatus } from './status.ts'
export { countersIn, statsIn } from './responses/stats/index.ts'
export type {
  AbsentNode,
  AdoptedStream,
  ChannelSnapshot,
  GossipView,
  LatencySnapshot,
  ReplicationSnapshot as Replication,
  SilentStream,
  StatsSnapshot,
  TopicSnapshot,
} from './responses/stats/index.ts'
export type { Latency, Percentile } from './stats/latency.ts'
export { mergeChannel, mergeChannels, mergeTopic } from './stats/merge-stats.ts'
export { compareText, httpAddressOf, tcpAddressOf } from './node-info.ts'
export type { NodeInfo } from './node-info.ts'
export { refuseOlderNodes } from './oldest-release.ts'
export { findLocalLookupd } from './local-cluster.ts'
export { type ConnectedServers, fieldsOf, type RemoteConnection, serversAt } from './connection.ts'
export { nsqdSecretOption, readNsqdSecret } from '@tsq/daemon'
export type { PartitionSummary } from './api/types.ts'
export { readAs } from './responses/fields.ts'
export { type MessageBody, messagesIn, PEEKED } from './responses/messages.ts'
export { INFO } from './responses/nodes.ts'
export type { Json } from './shapes.ts'
export type { ChannelStats, ClientStats, TopicStats } from './stats/stats.ts'
export { SourceError, UpstreamError } from './http/upstream-error.ts'
