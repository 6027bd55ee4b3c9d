import { seededBytes } from '@tsq/testing'

import type { Homes } from '../../src/replication/home/homes.ts'
import { claimHome } from '../../src/replication/owners/claim.ts'
import { lastOwnerOf } from '../../src/replication/owners/owners.ts'
import { SystemClock } from '../../src/system/system-clock.ts'

/**
 * Becomes the owner of a home whose owner may be alive, and then falls silent.
 *
 * @param last its last record. Returns false if there is another one meanwhile.
 */
export async function seizeHome(homes: Homes, home: string, last: number): Promise<boolean> {
  const owner = await lastOwnerOf(homes, home)
  if (owner === undefined) throw new Error(`nobody owns home ${home}`)
  const statement = { ...owner.statement, key: seededBytes(8).toString('hex') }
  const clock = new SystemClock()
  const { signal } = new AbortController()
  const claim = await claimHome(homes, clock, home, last, owner.term + 1, statement, signal)
  return claim !== undefined
}
