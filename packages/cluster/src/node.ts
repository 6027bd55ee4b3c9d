// The running cluster layer of one node. nsqd loads it only with `--replicate-to`.

export { Diagnoser } from './diagnosis/diagnoser.ts'
export { TlsNetwork } from './partitions/direct/tls-network.ts'
export { askOverHttp } from './partitions/reach-probe.ts'
export { Replication } from './replication.ts'
