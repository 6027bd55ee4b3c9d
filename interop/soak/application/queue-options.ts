import type { QueueOptions } from 'tsq'

import { ATTEMPTS, RETRY_MS } from '../verdict/record.ts'

/** Every instance of both queues has these. Earlier releases take `retry` only as a range. */
export const QUEUE_OPTIONS: QueueOptions = {
  connection: { file: 'app/connection.toml' },
  orderBy: 'key',
  attempts: ATTEMPTS,
  retry: `${RETRY_MS / 2}ms..${RETRY_MS}ms`,
}
