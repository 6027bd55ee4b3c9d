import { type ReplicaStreams, StreamGone } from '../stream/replica-streams.ts'
import { type OwnerStatement, readStatement } from './owner.ts'
import { readRecord } from '../record/record.ts'

const MAX_POLLS = 10

export interface LastOwner {
  /** Of the record. */
  readonly number: number
  readonly term: number
  readonly statement: OwnerStatement
}

/** Who last owned a stream; undefined if nobody ever did, or it has been deleted. */
export async function lastOwnerOf(
  replicaStreams: ReplicaStreams,
  home: string,
): Promise<LastOwner | undefined> {
  const stored = await replicaStreams.lastOwner(home).catch((error: unknown) => {
    if (error instanceof StreamGone) return undefined
    throw error
  })
  const record = stored && readRecord(stored.record)
  const statement = record?.entries[0] && readStatement(record.entries[0].body)
  return statement && { number: stored!.number, term: record.term, statement }
}

/**
 * Who last owned each stream. What must outlive a stream stands in another one before it is deleted. So should one vanish meanwhile,
 * all are asked again.
 */
export async function allOwners(replicaStreams: ReplicaStreams): Promise<LastOwner[]> {
  let names = await ledStreams(replicaStreams)
  for (let polls = 0; polls < MAX_POLLS; polls++) {
    const owners: LastOwner[] = []
    for (const home of names) {
      const owner = await lastOwnerOf(replicaStreams, home)
      if (owner !== undefined) owners.push(owner)
    }
    const now = await ledStreams(replicaStreams)
    if (names.every((home) => now.includes(home))) return owners
    names = now
  }
  throw new Error('replica streams come and go too fast')
}

/** The names of all streams. @throws where one of them has no leader, and so does not say who owned it. */
async function ledStreams(replicaStreams: ReplicaStreams): Promise<string[]> {
  const views = await replicaStreams.list()
  const silent = views.find(({ isLed }) => !isLed)
  if (silent === undefined) return views.map(({ home }) => home)
  throw new Error(
    `nobody leads the stream TSQ_${silent.home}: two of the three NATS servers that have it must be up`,
  )
}
