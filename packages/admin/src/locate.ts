// Finds out what is behind an HTTP address: a directory of nodes, or a single nsqd.

import { hostPort } from '@tsq/daemon'

import { type Servers, serversOf } from './api/arguments.ts'
import { AdminError } from './api/error.ts'
import { Api, type ApiOptions } from './http/api.ts'
import { SourceError } from './http/upstream-error.ts'
import { readAs } from './responses/fields.ts'
import { INFO } from './responses/nodes.ts'

export type Located =
  | { readonly lookupd: readonly string[] }
  | { readonly nsqdHttp: string; readonly nsqdTcp: string; readonly hasPeers: boolean }

/**
 * @param given addresses of nsqlookupd or of nsqd that gossip, or the address of one other nsqd.
 * @throws {AdminError} `UNREACHABLE` if a later attempt may succeed, and otherwise `INVALID_ARGUMENT`.
 */
export async function locate(given: readonly string[], options: ApiOptions): Promise<Located> {
  const { lookupds: addresses } = serversOf({ lookupd: given }) as Servers
  const api = new Api({ ...options, lookupds: addresses, quotesErrors: true })
  try {
    return await Promise.any(addresses.map((address) => ask(api, address, addresses)))
  } catch (error) {
    const errors = (error as AggregateError).errors as Error[]
    const code = errors.some(isTemporary) ? 'UNREACHABLE' : 'INVALID_ARGUMENT'
    throw new AdminError(code, errors.map(({ message }) => message).join('; '))
  } finally {
    api.close()
  }
}

async function ask(api: Api, address: string, all: readonly string[]): Promise<Located> {
  try {
    await api.getText(address, '/nodes')
    return { lookupd: all }
  } catch (error) {
    if (!(error instanceof SourceError) || error.status !== 404) throw error
  }
  if (all.length > 1)
    throw new Error(`${address} lists no nodes; give the addresses of nsqlookupd, or one nsqd`)
  // Not its broadcast address, which may be a name that only its own machine knows.
  const host = new URL(`http://${address.replace('https://', '')}`).hostname.replace(/[[\]]/g, '')
  const { tcp_port: port, peers = [] } = await api.get(address, '/info', {}, (json) =>
    readAs(INFO, json),
  )
  return { nsqdHttp: address, nsqdTcp: hostPort(host, port), hasPeers: peers.length > 0 }
}

/** Whether a retry may succeed. It cannot after a wrong protocol, certificate or secret. */
function isTemporary(error: Error): boolean {
  if (!(error instanceof SourceError)) return false
  if (error.status !== 0) return error.status >= 500
  const { code = '' } = (error.cause ?? {}) as { code?: string }
  return !/^HPE_|^EPROTO$|CERT|SSL|SIGNATURE/.test(code)
}
