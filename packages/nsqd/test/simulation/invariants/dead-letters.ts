import type { ExpectedMessage } from '../model/expected-message.ts'
import type { Model } from '../model/model.ts'

/** The invariants for every dead letter. */
export const DEAD_LETTER_INVARIANTS: Readonly<
  Record<string, (tracked: ExpectedMessage, model: Model) => boolean>
> = {
  'only a message that reached max_attempts is dead-lettered': ({ maxDeadLetters }) =>
    maxDeadLetters > 0,

  'a message is dead-lettered once': ({ maxDeadLetters, deadLetters }, { isClean }) =>
    !isClean || deadLetters.size <= maxDeadLetters,
}
