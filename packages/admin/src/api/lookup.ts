// Gives `Queue` and nsqadmin the verdict of a search, which `Admin` reports partly by its result and
// partly by its errors.

import { isPending } from '../search/index.ts'
import type { Admin } from './admin.ts'
import { AdminError } from './error.ts'
import type { PublishId } from './job-types.ts'
import { describeFailures } from './transport.ts'
import type { MessageStatus, TotalResult } from './types.ts'

type Result = TotalResult<MessageStatus>

/** `error` says why the message is absent or unknown. An unknown one's `result` has what some nodes know. */
export type Lookup =
  | { readonly kind: 'found'; readonly result: Result }
  | { readonly kind: 'absent'; readonly error: AdminError }
  | { readonly kind: 'unknown'; readonly error: AdminError; readonly result?: Result }

/** @param admin must have `allowPartial`. @throws {AdminError} `INVALID_ARGUMENT` */
export async function lookUpMessage(
  admin: Admin,
  topic: string,
  id: string | PublishId,
  options: Parameters<Admin['findMessage']>[2],
): Promise<Lookup> {
  try {
    const result = await admin.findMessage(topic, id, options)
    if (result.ok || result.nodes.some(isPending)) return { kind: 'found', result }
    const error = new AdminError('INCOMPLETE', describeFailures(result.failed), result)
    return { kind: 'unknown', error, result }
  } catch (error) {
    if (!(error instanceof AdminError) || error.code === 'INVALID_ARGUMENT') throw error
    // Of a topic whose nodes are all down, discovery may say that it does not exist.
    return { kind: error.code === 'MESSAGE_NOT_FOUND' ? 'absent' : 'unknown', error }
  }
}
