// Discovers the targets, and fails early if one is unreachable.

import { Producer, type ProducerOptions, ServerError } from '@tsq/client'
import { ClusterInfo, httpAddressOf, tcpAddressOf } from '@tsq/admin'

/** The options of every connection to a target. */
export type ClientOptions = Omit<ProducerOptions, 'nsqd'>

const TLS_ADVICE =
  'add --producer-opt=tls_v1, and --producer-opt=tls_root_ca_file,FILE for a private CA'
const AUTH_ADVICE = 'give a valid secret with --producer-opt=auth_secret,SECRET'

/**
 * The nsqds that any nsqlookupd lists: the HTTP address of each by its TCP address.
 *
 * @throws {Error} when there are none
 */
export async function nsqdsOf(
  lookupds: readonly string[],
  { authSecret = '', tls }: ClientOptions,
): Promise<Map<string, string>> {
  // A gossiping nsqd with users asks for the secret. With TLS, that is never sent over plain HTTP.
  const cluster = new ClusterInfo({
    lookupds,
    quotesErrors: true,
    nsqdSecret: authSecret,
    ...(tls && { tls: tls === true ? {} : tls }),
  })
  try {
    const { value: nodes } = await cluster.nodes()
    if (nodes.length === 0) throw new Error(`no nsqd is registered at ${lookupds.join(', ')}`)
    return new Map(nodes.map((node) => [tcpAddressOf(node), httpAddressOf(node)]))
  } finally {
    cluster.close()
  }
}

/** @throws {Error} unless a connection can be set up, with TLS and AUTH if these are needed */
export async function reach(address: string, options: ClientOptions): Promise<void> {
  await using producer = new Producer({ ...options, nsqd: address })
  // `connect` rejects with the same error.
  producer.on('error', () => {})
  try {
    await producer.connect()
  } catch (error) {
    const advice = adviceFor(error)
    const text = `cannot connect to nsqd at ${address}: ${(error as Error).message}`
    throw new Error(advice === undefined ? text : `${text}; ${advice}`, { cause: error })
  }
}

/** The client option that avoids an error, if there is one. */
export function adviceFor(error: unknown): string | undefined {
  const { code = '', message } = error as NodeJS.ErrnoException
  if (/TLS required|certificate/i.test(message)) return TLS_ADVICE
  const isAuth =
    error instanceof ServerError ? error.serverCode === 'E_AUTH_FIRST' : code.startsWith('ERR_AUTH')
  return isAuth ? AUTH_ADVICE : undefined
}
