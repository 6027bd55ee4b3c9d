// Whether a stream has had the last record of a local copy. Its length proves nothing: a server that lags reports too little,
// and after a rollback a new leader reuses the lost record numbers.

import type { History } from '../../../replication/record/history.ts'
import type { Position } from '../../../replication/term/position-file.ts'

export interface StreamFacts {
  readonly last: number
  /** Who wrote the record with the copy's number; undefined if the stream does not have one. */
  readonly writerAt: string | undefined
  /** The latest owner record, read after `last`. */
  readonly owner: {
    readonly number: number
    readonly term: number
    readonly writer: string
    readonly history: History
  }
}

/**
 * - `undecided`: the stream looks as it once did, so the server may lag. The next claim decides.
 * - `unknown`: the histories do not reach that far, for example because a term has recorded none.
 */
export type Containment = 'contained' | 'lost' | 'undecided' | 'unknown'

export function judge(
  copy: Pick<Position, 'term' | 'writer' | 'history' | 'record'>,
  { last, writerAt, owner }: StreamFacts,
): Containment {
  if (writerAt !== undefined) return writerAt === copy.writer ? 'contained' : 'lost'
  if (owner.writer === copy.writer) return last >= copy.record ? 'contained' : 'undecided'
  const ended = owner.history.find(([writer]) => writer === copy.writer)
  if (ended !== undefined) return ended[1] >= copy.record ? 'contained' : 'lost'
  if (owner.term < copy.term) {
    const ancestor = copy.history.at(owner.term - copy.term)
    if (owner.number >= copy.record) return 'lost'
    if (ancestor === undefined) return 'unknown'
    return ancestor[0] === owner.writer ? 'undecided' : 'lost'
  }
  // A successor starts after the record, and its history names the copy's term if it goes back that far.
  const isOtherTerm = owner.term - owner.history.length <= copy.term
  return isOtherTerm || owner.number <= copy.record ? 'lost' : 'unknown'
}
