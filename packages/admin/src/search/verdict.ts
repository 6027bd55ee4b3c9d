import type { Answers, Reply } from './members.ts'

export interface SearchResult<B> {
  /**
   * - `found`: the replies hold, whatever any other node has.
   * - `absent`: every part of the topic was searched, and there is no reply.
   * - `unknown`: a part that was not searched may change the answer.
   */
  readonly kind: 'found' | 'absent' | 'unknown'
  /**
   * The reply that decides the call comes first. If `kind` is `unknown`, the replies may be
   * outdated.
   */
  readonly replies: readonly Reply<B>[]
  /** The parts of the topic that were not searched. Empty unless `kind` is `unknown`. */
  readonly gaps: readonly string[]
}

/** @param isDecisive whether this one reply decides the call, even if other nodes have not answered. */
export async function judge<B>(
  answers: Answers<B>,
  isDecisive: (body: B) => boolean,
): Promise<SearchResult<B>> {
  const decisive = answers.replies.filter(({ body }) => isDecisive(body))
  const replies = [...new Set([...decisive, ...answers.replies])]
  const gaps = decisive.length > 0 ? [] : await answers.gaps()
  if (gaps.length > 0) return { kind: 'unknown', replies, gaps }
  return { kind: replies.length > 0 ? 'found' : 'absent', replies, gaps }
}
