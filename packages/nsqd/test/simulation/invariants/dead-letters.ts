import type { ExpectedMessage } from '../model/expected-message.ts'
import type { Model } from '../model/model.ts'

/** The invariants for every dead letter. */
export const DEAD_LETTER_INVARIANTS: Readonly<
  Record<string, (tracked: ExpectedMessage, model: Model) => boolean>
> = {
  'only what failed too often is a dead letter': ({ deaths, message }) =>
    deaths > 0 || message.isContested,

  'a message dies once': ({ deaths, deadLetters }, { isClean }) =>
    !isClean || deadLetters.size <= deaths,
}
