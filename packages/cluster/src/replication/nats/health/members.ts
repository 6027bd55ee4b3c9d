// The servers that NATS counts for its majority. A server stays a member after it has been switched off for good.

import type { PeerInfo } from '@nats-io/jetstream'
import { MAX_TESTED, type Members } from '@tsq/admin/stats'

/** The leader contacts every member each second. */
const SILENT_NS = 5e9

export type Peer = Pick<PeerInfo, 'name' | 'offline' | 'active'> & { readonly peer: string }

/** The part of a server's `/jsz` that describes the members. */
export interface MetaCluster {
  readonly leader?: string
  readonly cluster_size: number
  /** All members but the server itself. */
  readonly replicas?: readonly Peer[]
}

/** NATS gives a sentence in place of a name that it does not know, and allows no spaces in a real name. */
export function memberName({ name, peer }: Peer): string {
  return name.includes(' ') ? peer : name
}

/** @param server the name of the server that has reported `meta`. */
export function membersOf(server: string, meta: MetaCluster): Members {
  const isLeader = meta.leader === server
  // A follower hears only from the leader, so its times say nothing about the others.
  const absent = (meta.replicas ?? [])
    .filter(({ offline, active }) => offline || (isLeader && (active === 0 || active > SILENT_NS)))
    .map(memberName)
  return {
    count: meta.cluster_size,
    absent: absent.toSorted().slice(0, MAX_TESTED.nodes),
    from_leader: isLeader,
  }
}
