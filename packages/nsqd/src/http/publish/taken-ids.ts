// The responses to publishes whose ids belong to other content.

import { HttpError } from '@tsq/daemon'
import { formatIndexes, ID_TAKEN } from '@tsq/protocol'

const ADVICE =
  'give the message another id, or add skip_if_taken=true to skip it; on a topic with track_ids, POST /message/replace replaces the pending message, and the header ##reuse uses an id again once its message has ended'

export function takenIdError(): HttpError {
  const detail = `the id is taken by a message with other content; ${ADVICE}`
  return new HttpError(409, ID_TAKEN, {}, detail)
}

/** The detail for a batch whose messages at `indexes` were refused. */
export function takenIdsDetail(indexes: readonly number[]): string {
  return `the ids at index ${formatIndexes(indexes)} are taken by messages with other content, and the rest of the batch was published; ${ADVICE}`
}
