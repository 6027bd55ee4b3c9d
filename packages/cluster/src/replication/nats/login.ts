// Logins at NATS. No error here quotes a secret.

import {
  type Authenticator,
  credsAuthenticator,
  nkeyAuthenticator,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
} from '@nats-io/transport-node'
import { readSecretFile, StartupError } from '@tsq/daemon'

import type { NatsAddress } from './nats-server.ts'

const USER_SEED = /^\s*(SU[A-Z2-7]{56})\s*$/m

/** At most one kind of login is set. Empty values are unset. */
export interface LoginOptions {
  /** A `.creds` file. */
  readonly credentials: string
  readonly user?: string
  readonly passwordFile?: string
  readonly tokenFile?: string
  readonly nkeyFile?: string
}

/**
 * Reads the files. Called for each connection, because secrets are rotated.
 *
 * @throws {StartupError} when a file is unreadable or invalid.
 */
export function authenticatorsFor({ login }: NatsAddress, options: LoginOptions): Authenticator[] {
  const { credentials, user, passwordFile, tokenFile, nkeyFile } = options
  if (login !== undefined) {
    const { name, password } = login
    return [
      password === undefined
        ? tokenAuthenticator(name)
        : usernamePasswordAuthenticator(name, password),
    ]
  }
  if (user && passwordFile) {
    return [usernamePasswordAuthenticator(user, firstLine('replicate-password-file', passwordFile))]
  }
  if (tokenFile) return [tokenAuthenticator(firstLine('replicate-token-file', tokenFile))]
  if (nkeyFile) {
    const [, seed] = USER_SEED.exec(read('replicate-nkey-file', nkeyFile)) ?? []
    const authenticator = nkeyAuthenticator(Buffer.from(seed ?? 'none'))
    return [checked(authenticator, 'replicate-nkey-file', 'no valid user seed (SU…) found')]
  }
  if (credentials === '') return []
  const content = Buffer.from(`${read('replicate-credentials', credentials)}\n`)
  return [
    checked(credsAuthenticator(content), 'replicate-credentials', 'no valid JWT and seed found'),
  ]
}

/** The library would parse the secret only in the middle of connecting. */
function checked(authenticator: Authenticator, flag: string, problem: string): Authenticator {
  try {
    // These authenticators throw synchronously, although the type allows a promise.
    void authenticator('nonce')
    return authenticator
  } catch {
    return refuse(flag, problem)
  }
}

function firstLine(flag: string, file: string): string {
  const [line = ''] = read(flag, file).split('\n', 1)
  return line === '' ? refuse(flag, 'the first line is empty') : line
}

function read(flag: string, file: string): string {
  try {
    return readSecretFile(file)
  } catch (error) {
    return refuse(flag, (error as Error).message)
  }
}

function refuse(flag: string, problem: string): never {
  throw new StartupError(`failed to read --${flag} - ${problem}`)
}
