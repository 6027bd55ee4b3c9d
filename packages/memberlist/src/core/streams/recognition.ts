// Addresses are reused, so the node at a dead member's address may belong to another cluster.

import type { Application } from '../application.ts'
import type { Endpoint } from '../environment.ts'
import type { Member } from '../members/member.ts'
import type { Members } from '../members/members.ts'

type Identity = Pick<Member, 'name' | 'address' | 'port'>

/**
 * Whether a member list that was read from `endpoint` belongs to the cluster of this node.
 *
 * @param isSeed whether the address came from the application rather than from gossip.
 */
export function isOwnCluster(
  { members, application }: { readonly members: Members; readonly application: Application },
  found: readonly Member[],
  endpoint: Endpoint,
  isSeed: boolean,
): boolean {
  const known = [...members.all(), ...members.former]
  if (overlaps(known, found)) return true
  const { isRestartOf } = application
  if (isRestartOf === undefined) return isSeed && found.length === 1
  return found
    .filter(({ address, port }) => address === endpoint.address && port === endpoint.port)
    .some((member) => known.some((record) => isRestartOf(record.toMember(), member)))
}

/**
 * Whether two member lists have a member in common, under the same name and at the same address.
 */
export function overlaps(ours: readonly Identity[], theirs: readonly Identity[]): boolean {
  // Two clusters may use the same names, but not at the same addresses.
  const keys = new Set(ours.map(keyOf))
  return theirs.some((member) => keys.has(keyOf(member)))
}

function keyOf({ name, address, port }: Identity): string {
  return `${address} ${port} ${name}`
}
