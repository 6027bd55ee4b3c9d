import type { Homes } from '../home/homes.ts'
import { type OwnerStatement, readStatement } from './owner.ts'
import { readRecord } from '../record/record.ts'

const MOST_LOOKS = 10

export interface LastOwner {
  /** Of the record. */
  readonly number: number
  readonly term: number
  readonly statement: OwnerStatement
}

/** Who last owned a home; undefined if nobody ever did. */
export async function lastOwnerOf(homes: Homes, home: string): Promise<LastOwner | undefined> {
  const stored = await homes.lastOwner(home)
  const record = stored && readRecord(stored.record)
  const statement = record?.entries[0] && readStatement(record.entries[0].body)
  return statement && { number: stored!.number, term: record.term, statement }
}

/**
 * Who last owned each home. What must outlive a home stands in another one before it is deleted. So should one vanish meanwhile,
 * all are asked again.
 */
export async function allOwners(homes: Homes): Promise<LastOwner[]> {
  let names = await ledHomes(homes)
  for (let looks = 0; looks < MOST_LOOKS; looks++) {
    const owners: LastOwner[] = []
    for (const home of names) {
      const owner = await lastOwnerOf(homes, home)
      if (owner !== undefined) owners.push(owner)
    }
    const now = await ledHomes(homes)
    if (names.every((home) => now.includes(home))) return owners
    names = now
  }
  throw new Error('homes come and go too fast')
}

/** The names of all homes. @throws where one of them has no leader, and so does not say who owned it. */
async function ledHomes(homes: Homes): Promise<string[]> {
  const views = await homes.list()
  const silent = views.find(({ isLed }) => !isLed)
  if (silent === undefined) return views.map(({ home }) => home)
  throw new Error(
    `nobody leads the stream TSQ_${silent.home}: two of the three NATS servers that have it must be up`,
  )
}
