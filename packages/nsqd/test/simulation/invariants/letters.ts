import type { Owed } from '../truth/owed.ts'
import type { Truth } from '../truth/truth.ts'

/** The invariants for every dead letter. */
export const OF_LETTERS: Readonly<Record<string, (owed: Owed, truth: Truth) => boolean>> = {
  'only what failed too often is a dead letter': ({ deaths, message }) =>
    deaths > 0 || message.isContested,

  'a message dies once': ({ deaths, letters }, { isClean }) => !isClean || letters.size <= deaths,
}
