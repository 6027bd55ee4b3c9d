// nsqd's responses about stranded copies: local copies of shards with messages that NATS has lost.

import {
  boolean,
  essential,
  exactText,
  integer,
  list,
  object,
  ref,
  text,
  type TypeOf,
} from './fields.ts'

export const STRANDED_COPY = object(
  {
    name: text('The name by which requests refer to the copy.'),
    folder: text("The path of the copy's folder on the node."),
    lost: boolean('True if NATS has lost messages of this copy; false if tsq could not check.'),
    standby: boolean("True if the shard's standby wrote the copy; false if its leader did."),
  },
  {
    term: integer('The leadership term in which the copy was written.'),
    term_id: text('Identifies that term. Copies with the same `term_id` have messages in common.'),
  },
)

export const STRANDED_COPIES = object({ copies: list(ref('StrandedCopy', STRANDED_COPY)) })

export const STRANDED_DELIVERY = object({
  // Callers repeat the request while it is false.
  done: essential(boolean('False while the delivery is running. Repeat the request until true.')),
  messages: integer(
    'How many messages have been published so far, including those that `dedupe_by` has dropped.',
  ),
  problems: list(exactText(), 'Reasons why the copy may still have undelivered messages.'),
  skip: exactText(
    'Marks what this delivery covered. Pass it as `skip` when you deliver the next copy with the same `term_id`.',
  ),
})

export type StrandedCopyBody = TypeOf<typeof STRANDED_COPY>
