// Finds out what is behind an HTTP address: a directory of nodes, or a single nsqd.

import { hostPort } from '@tsq/daemon'

import { AdminError } from './api/error.ts'
import { Api, type ApiOptions } from './http/api.ts'
import { unlessRouteIsMissing } from './http/missing-route.ts'
import { SourceError } from './http/upstream-error.ts'
import { readAs } from './responses/fields.ts'
import { INFO } from './responses/nodes.ts'

export interface SingleNsqd {
  readonly nsqdHttp: string
  readonly nsqdTcp: string
  /** False for an nsqlookupd, which is asked like one. */
  readonly isNsqd: boolean
  readonly isReplicated: boolean
  /** Whether it gossips, and is the whole cluster. */
  readonly isLone: boolean
}

type Located = { readonly lookupd: readonly string[] } | SingleNsqd

/**
 * @param addresses those of nsqlookupd or of nsqd that gossip, or the address of one other nsqd.
 * @param isEnough whether to take one address for a single nsqd, although that gossips. It is not asked by default.
 * @throws {AdminError} `UNREACHABLE` if a later attempt may succeed, and otherwise `INVALID_ARGUMENT`.
 */
export async function locate(
  addresses: readonly string[],
  options: ApiOptions,
  isEnough?: (node: SingleNsqd) => boolean,
): Promise<Located> {
  const api = new Api({ ...options, lookupds: addresses, quotesErrors: true })
  try {
    return await Promise.any(
      addresses.map((address) =>
        ask(api, address, addresses, isEnough).catch(async (error: unknown) => {
          throw error instanceof SourceError
            ? await api.explain(error, ['nsqlookupd HTTP', 'nsqd HTTP'])
            : error
        }),
      ),
    )
  } catch (error) {
    const errors = (error as AggregateError).errors as Error[]
    const code = errors.some(isTemporary) ? 'UNREACHABLE' : 'INVALID_ARGUMENT'
    throw new AdminError(code, errors.map(({ message }) => message).join('; '))
  } finally {
    api.close()
  }
}

/** The TCP address that the nsqd at an HTTP address reports now. @throws {SourceError} */
export async function tcpAddressOf(address: string, options: ApiOptions): Promise<string> {
  const api = new Api({ ...options, lookupds: [address] })
  try {
    return (await describe(api, address)).nsqdTcp
  } finally {
    api.close()
  }
}

async function ask(
  api: Api,
  address: string,
  all: readonly string[],
  isEnough: ((node: SingleNsqd) => boolean) | undefined,
): Promise<Located> {
  if (await listsNodes(api, address)) {
    const one = isEnough && all.length === 1 ? await describe(api, address) : undefined
    return one !== undefined && isEnough!(one) ? one : { lookupd: all }
  }
  if (all.length > 1)
    throw new Error(
      `${address} lists no nodes, because it does not gossip. Node's library finds the nodes itself: give the HTTP addresses of nsqlookupd, such as 127.0.0.1:4161 for "tsq up", or one nsqd`,
    )
  return describe(api, address)
}

/** Whether it is an nsqlookupd, or an nsqd that gossips. @throws {SourceError} if it does not tell. */
export async function listsNodes(api: Api, address: string): Promise<boolean> {
  const listing = await unlessRouteIsMissing(
    () => api.probe(address, '/nodes'),
    () => api.probe(address, '/info'),
  )
  return listing !== undefined
}

async function describe(api: Api, address: string): Promise<SingleNsqd> {
  // Not its broadcast address, which may be a name that only its own machine knows.
  const host = new URL(`http://${address.replace('https://', '')}`).hostname.replace(/[[\]]/g, '')
  const {
    tcp_port: port,
    peers,
    lone,
  } = await api.get(address, '/info', {}, (json) => readAs(INFO, json))
  return {
    nsqdHttp: address,
    nsqdTcp: hostPort(host, port),
    isNsqd: port > 0,
    isReplicated: peers !== undefined,
    isLone: lone === true,
  }
}

/** Whether a retry may succeed. It cannot after a wrong protocol, certificate or secret. */
function isTemporary(error: Error): boolean {
  if (!(error instanceof SourceError)) return false
  if (error.isWrongPort) return false
  if (error.status !== 0) return error.status >= 500
  const { code = '' } = (error.cause ?? {}) as { code?: string }
  return !/^HPE_|^EPROTO$|CERT|SSL|SIGNATURE/.test(code)
}
