import { SourceError } from './upstream-error.ts'

/** A result merged from many servers, with a warning for each step in which some failed. */
export interface PartialResult<T> {
  readonly value: T
  readonly warnings: readonly string[]
}

/** The responses of several servers to the same request. */
export interface Gathered<S, T> {
  readonly responses: readonly { readonly source: S; readonly value: T }[]
  readonly errors: readonly SourceError[]
}

/** Default number of concurrent requests. */
const CONCURRENCY = 100

/** Queries every source with limited concurrency. Results and errors keep the order of the sources. */
export async function gather<S, T>(
  sources: readonly S[],
  query: (source: S) => Promise<T>,
  concurrency = CONCURRENCY,
): Promise<Gathered<S, T>> {
  if (sources.length === 1) {
    // The usual case for a call by id, which needs no workers.
    const only = await outcomeOf(sources[0]!, query)
    return 'value' in only
      ? { responses: [only], errors: [] }
      : { responses: [], errors: [only.error] }
  }
  const outcomes: (Outcome<S, T> | undefined)[] = sources.map(() => undefined)
  let next = 0
  const work = async (): Promise<void> => {
    while (next < sources.length) {
      const at = next++
      outcomes[at] = await outcomeOf(sources[at]!, query)
    }
  }
  await Promise.all(Array.from({ length: Math.min(concurrency, sources.length) }, work))
  const done = outcomes.filter((outcome) => outcome !== undefined)
  return {
    responses: done.filter((outcome) => 'value' in outcome),
    errors: done.filter((outcome) => 'error' in outcome).map(({ error }) => error),
  }
}

type Outcome<S, T> =
  | { readonly source: S; readonly value: T }
  | { readonly source: S; readonly error: SourceError }

async function outcomeOf<S, T>(
  source: S,
  query: (source: S) => Promise<T>,
): Promise<Outcome<S, T>> {
  try {
    return { source, value: await query(source) }
  } catch (error) {
    if (error instanceof SourceError) return { source, error }
    throw error
  }
}

/** The `message` field of a response: empty, or `WARNING: ` followed by the warnings. */
export function warningMessage(warnings: readonly string[]): string {
  return warnings.length === 0 ? '' : `WARNING: ${warnings.join('; ')}`
}
