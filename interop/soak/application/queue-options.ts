import { readFileSync } from 'node:fs'

import type { QueueOptions } from 'tsq'

import { ATTEMPTS, RETRY_MS } from '../verdict/record.ts'

/**
 * Every instance of both queues has these.
 *
 * @param onlyHost the first machine, for as long as it is the only one.
 */
export function queueOptions(onlyHost: string | undefined): QueueOptions {
  const connection =
    onlyHost === undefined
      ? { file: 'app/connection.toml' }
      : {
          address: `https://${onlyHost}:4152`,
          tcpAddress: `${onlyHost}:4150`,
          authSecret: readFileSync('app/secret', 'utf8').trim(),
          tls: { ca: readFileSync('app/ca.pem') },
        }
  const retry = `${RETRY_MS / 2}ms..${RETRY_MS}ms`
  return { connection, orderBy: 'key', attempts: ATTEMPTS, retry, keepFinished: '7d' }
}

/** The name of every job of `mail`, by which its workers choose their handler. */
export const MAIL_NAME = 'send'
