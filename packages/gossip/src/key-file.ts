import type { Logger } from '@tsq/daemon'
import type { Keyring } from '@tsq/memberlist'

import { readKeys } from './options.ts'

const INTERVAL_MS = 5_000

/**
 * Reloads a keyring from its file, so that keys can be rotated while the cluster runs. An invalid file changes nothing.
 *
 * @param file empty for none.
 * @returns a function that stops the polling.
 */
export function followKeyFile(file: string, keyring: Keyring, logger: Logger): () => void {
  if (file === '') return () => undefined
  let problem = ''
  const read = (): void => {
    try {
      const keys = readKeys(file)
      problem = ''
      if (!change(keyring, keys)) return
      logger.info(`GOSSIP: --gossip-key-file changed; keys: ${keys.length}, the first encrypts`)
    } catch (error) {
      const { message } = error as Error
      if (message !== problem)
        logger.error(`GOSSIP: cannot reload the key file, keeping the current keys - ${message}`, {
          about: 'reload',
          lasts: () => problem === message,
        })
      problem = message
    }
  }
  // It may have changed since the program started.
  read()
  // Compares contents, because two changes within one tick of the file system's clock have the same mtime.
  const timer = setInterval(read, INTERVAL_MS).unref()
  return () => clearInterval(timer)
}

/** Returns whether anything changed. */
function change(keyring: Keyring, keys: readonly Buffer[]): boolean {
  const before = keyring.keys
  const added = keys.filter((key) => !has(before, key))
  const removed = before.filter((key) => !has(keys, key))
  // Only the position of the primary key matters.
  if (added.length + removed.length === 0 && before[0]?.equals(keys[0]!) === true) return false
  for (const key of added) keyring.add(key)
  keyring.use(keys[0]!)
  for (const key of removed) keyring.remove(key)
  return true
}

function has(keys: readonly Buffer[], wanted: Buffer): boolean {
  return keys.some((key) => key.equals(wanted))
}
