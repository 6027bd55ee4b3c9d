// Connects pg's client with the protection that the URL asks for.

import type { ConnectionOptions } from 'node:tls'

import type * as Postgres from 'pg'

import { secretHint } from '@tsq/protocol'

import type { PostgresConfig } from './config.ts'

/** An SQLSTATE. */
const INVALID_PASSWORD = '28P01'
const BOUND = 'SCRAM-SHA-256-PLUS'
/** pg's events for the server's requests to authenticate, with the names that `require_auth` uses. */
const REQUESTS = {
  authenticationCleartextPassword: 'password',
  authenticationMD5Password: 'md5',
  authenticationSASL: 'scram-sha-256',
}

/** The connection lacks protection that was asked for. */
export class UnprotectedError extends Error {
  override readonly name = 'UnprotectedError'
  /** The SQLSTATE of a rejected login. */
  readonly code = '28000'
}

/** @param connect pg's own method. */
export async function connectSecurely(
  client: Postgres.Client,
  config: PostgresConfig,
  connect: () => Promise<unknown>,
): Promise<void> {
  const connection = client.connection as Postgres.Connection & { ssl: boolean | ConnectionOptions }
  const usesTls = connection.ssl !== false
  if (usesTls) connection.ssl = config.tls()
  let refusal: UnprotectedError | undefined
  let hasAsked = false
  let isPending = false
  const check = (method: string, isBound: boolean): void => {
    refusal ??= refusalOf(config, method, isBound)
    // This runs before pg's listener, which then cannot send the password.
    if (refusal !== undefined) connection.stream.destroy()
  }
  for (const [event, method] of Object.entries(REQUESTS)) {
    connection.on(event, ({ mechanisms }: { mechanisms?: string[] }) => {
      hasAsked = true
      isPending ||= mechanisms !== undefined
      check(method, usesTls && mechanisms?.includes(BOUND) === true)
    })
  }
  connection.on('authenticationSASLFinal', () => (isPending = false))
  try {
    await connect()
  } catch (error) {
    connection.stream.destroy()
    if ((error as NodeJS.ErrnoException).code === INVALID_PASSWORD)
      (error as Error).message += secretHint(client.password ?? '')
    throw refusal ?? error
  }
  // A server that skips the end of SCRAM has not proved that it knows the password.
  if (!hasAsked || isPending) check('none', false)
  if (refusal !== undefined) throw refusal
}

function refusalOf(
  { needsChannelBinding, requiredAuth }: PostgresConfig,
  method: string,
  isBound: boolean,
): UnprotectedError | undefined {
  const actual = `the server's authentication method is "${method}"`
  if (needsChannelBinding && !isBound)
    return new UnprotectedError(`channel_binding=require needs ${BOUND} over TLS, but ${actual}`)
  if (requiredAuth === undefined) return undefined
  const isListed = requiredAuth.replaceAll('!', '').split(',').includes(method)
  if (isListed !== requiredAuth.startsWith('!')) return undefined
  return new UnprotectedError(`require_auth=${requiredAuth}, but ${actual}`)
}
