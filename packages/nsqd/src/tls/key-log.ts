import { appendFileSync } from 'node:fs'

import { StartupError, type Logger } from '@tsq/daemon'

/**
 * Returns a function that appends TLS session secrets to a key log. They allow decrypting all traffic of those connections.
 *
 * @param path the file, or empty for none.
 * @throws {StartupError} when the file can't be written
 */
export function openKeyLog(
  path: string,
  hasTls: boolean,
  logger: Logger,
): ((line: Buffer) => void) | undefined {
  if (path === '') return undefined
  if (!hasTls) {
    logger.warn('TLS: --tls-keylog has no effect without --tls-cert and --tls-key')
    return undefined
  }
  const options = { mode: 0o600 }
  try {
    appendFileSync(path, '', options)
  } catch (error) {
    throw new StartupError(`failed to open tls-keylog: ${(error as Error).message}`, {
      cause: error,
    })
  }
  logger.warn(`TLS: anyone who can read ${path} can decrypt client traffic`)
  return (line) => {
    try {
      appendFileSync(path, line, options)
    } catch (error) {
      logger.warn(`TLS: failed to write to tls-keylog: ${(error as Error).message}`)
    }
  }
}
