// Connects the users, their file and the auth servers.

import type { Clock } from '@tsq/broker'
import { type HttpClient, type Logger, StartupError } from '@tsq/daemon'

import type { NsqdOptions } from '../options/options.ts'
import { AuthServers } from './auth-servers.ts'
import type { Authenticator } from './authenticator.ts'
import type { SessionAuth } from './session-auth.ts'
import { parseUsers, type User } from './user-table.ts'
import { readUsersFile, type UsersFile, watchUsersFile } from './users-file.ts'
import { Users } from './users.ts'

export interface LoadedUsers {
  readonly users: ReadonlyMap<string, User>
  /** Undefined if they were given in code or in the environment. */
  readonly file: UsersFile | undefined
}

/** @throws {StartupError} */
export function loadUsers(
  { users, usersFile }: Pick<NsqdOptions, 'users' | 'usersFile'>,
  configFile: string,
  env = process.env,
): LoadedUsers {
  if (usersFile === '') {
    const isInFile = configFile !== '' && !env['TSQ_NSQD_USERS']
    const file = isInFile ? { path: configFile, isConfig: true } : undefined
    return { users: parseUsers(users), file }
  }
  const file = { path: usersFile, isConfig: false }
  try {
    return { users: readUsersFile(file), file }
  } catch (cause) {
    throw new StartupError(`--auth-users-file=${usersFile}: ${(cause as Error).message}`, { cause })
  }
}

interface AccessContext {
  readonly client: HttpClient
  readonly clock: Clock
  readonly logger: Logger
  readonly sessions: () => Iterable<{
    readonly auth: SessionAuth | undefined
    drop(why: string): void
  }>
}

export class Access {
  /** Undefined if nsqd needs no AUTH. */
  readonly authenticator: Authenticator | undefined
  readonly servers: AuthServers | undefined
  readonly #users: Users | undefined
  readonly #stopWatching: (() => void) | undefined

  constructor(options: NsqdOptions, { users, file }: LoadedUsers, context: AccessContext) {
    const { client, clock, logger } = context
    const addresses = options.authHttpAddresses
    const method = options.authHttpRequestMethod === 'post' ? 'POST' : 'GET'
    const servers =
      addresses.length === 0
        ? undefined
        : new AuthServers({ addresses, method, client, clock, logger })
    this.authenticator = this.servers = servers
    if (users.size === 0) return
    const accounts = new Users(users, { clock, logger, fallback: servers })
    this.authenticator = this.#users = accounts
    if (!options.httpAuth)
      logger.warn('AUTH: the HTTP API is open to everyone, because of --http-auth=false', {
        about: 'choice',
      })
    if (file === undefined) return
    this.#stopWatching = watchUsersFile(file, context, (reloaded) => {
      accounts.replace(reloaded)
      // A publisher is checked again when its grant expires, but a consumer sends no command that is.
      for (const session of context.sessions()) {
        if (session.auth?.hasLostSubscription((grant) => accounts.current(grant)) === true)
          session.drop('may no longer subscribe')
      }
    })
  }

  get userNames(): readonly string[] {
    return this.#users?.names ?? []
  }

  close(): void {
    this.#stopWatching?.()
  }
}
