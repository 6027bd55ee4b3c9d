import { canRetryHelp } from '@tsq/daemon/error-codes'

import { AdminError } from './error.ts'

/**
 * Whether a caller retries after this error. A full topic may have room later, but is reported at
 * once, so that the application can slow down.
 */
export function isTemporary(error: unknown): boolean {
  if (!(error instanceof AdminError)) return false
  const causes = error.code === 'INCOMPLETE' ? error.result!.failed : [error]
  return causes.every(({ code }) => canRetryHelp(code) && code !== 'TOPIC_FULL')
}
