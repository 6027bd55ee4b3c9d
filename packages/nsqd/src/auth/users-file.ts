// Reads `[[users]]` from a file, and again when it changes.

import type { Clock } from '@tsq/broker'
import { type Logger, parseToml, readTextFile } from '@tsq/daemon'

import { userOptions } from './options.ts'
import { parseUsers, type User } from './user-table.ts'

const INTERVAL_MS = 1_000

export interface UsersFile {
  readonly path: string
  /** Whether it is nsqd's configuration file, which has other keys too. */
  readonly isConfig: boolean
}

/** @throws {Error} that names the cause. */
export function readUsersFile(
  file: UsersFile,
  text = readTextFile(file.path),
): ReadonlyMap<string, User> {
  const { users = [], ...others } = parseToml(text)
  const [other] = Object.keys(others)
  if (!file.isConfig && other !== undefined)
    throw new Error(`unknown key ${other}; this file takes only [[users]]`)
  const tables = userOptions.users.fromConfig(users)
  // More likely a truncated file than a wish to lock everyone out.
  if (tables.length === 0) throw new Error('there are no [[users]]')
  return parseUsers(tables)
}

/**
 * Polls the file's contents, because notifications miss the swapped link of a Kubernetes secret. Contents count once they
 * have been read twice, so that a file is not used while it is being written. Returns a function that stops.
 */
export function watchUsersFile(
  file: UsersFile,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
  onUsers: (users: ReadonlyMap<string, User>) => void,
): () => void {
  let seen: string | undefined
  let used: string | undefined
  let problem = ''
  const poll = (): void => {
    cancel = clock.after(INTERVAL_MS, poll)
    try {
      const before = seen
      seen = readTextFile(file.path)
      if (seen !== before || (seen === used && problem === '')) return
      const users = readUsersFile(file, seen)
      // The first reading only covers a change during startup.
      if (used !== undefined || problem !== '')
        logger.info(`AUTH: reloaded ${users.size} users from ${file.path}`)
      used = seen
      problem = ''
      onUsers(users)
    } catch (error) {
      const { message } = error as Error
      if (message !== problem)
        logger.error(`AUTH: cannot reload ${file.path}, keeping the current users - ${message}`, {
          about: 'reload',
          lasts: () => problem === message,
        })
      problem = message
    }
  }
  let cancel = clock.after(INTERVAL_MS, poll)
  return () => cancel()
}
