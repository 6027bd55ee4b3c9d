// A node keeps testing the address of a replaced machine until it is restarted with the new one.

import { hostPort } from '@tsq/daemon'

import { hostOf } from './findings/faults/links.ts'
import type { NodeReport } from './findings/report.ts'

/** The report without what it says about the links to those hosts. What they have left behind, such as a backlog, stays. */
export function withoutHosts(report: NodeReport, hosts: readonly string[]): NodeReport {
  if (hosts.length === 0) return report
  const gone = new Set(hosts.map((host) => hostOf(hostPort(host, 1)).toLowerCase()))
  const stays = (address: string): boolean => !gone.has(hostOf(address).toLowerCase())
  const { gossip, replication } = report
  const diagnosis = replication?.diagnosis
  return {
    ...report,
    ...(gossip && {
      gossip: { ...gossip, absent: gossip.absent.filter(({ node }) => stays(node)) },
    }),
    ...(replication && {
      replication: {
        ...replication,
        absent_peers: replication.absent_peers?.filter(({ address }) => stays(address)) ?? [],
        ...(diagnosis && {
          diagnosis: {
            ...diagnosis,
            servers: diagnosis.servers.filter(({ address }) => stays(address)),
            routes: diagnosis.routes.filter(({ from, to }) => stays(from) && stays(to)),
            nodes: diagnosis.nodes.filter(({ node }) => stays(node)),
          },
        }),
      },
    }),
  }
}
