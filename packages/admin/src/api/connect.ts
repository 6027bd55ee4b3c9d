// Loaded on first use, so that importing Admin loads no daemon code.

import { parseJson } from '@tsq/daemon/json'

import { Api } from '../http/api.ts'
import { codeIn, reasonIn } from '../http/codes.ts'
import { localCluster } from '../local-cluster.ts'
import { type Json, objectIn } from '../shapes.ts'
import { SourceError } from '../http/upstream-error.ts'
import type { Getter } from '../survey.ts'
import { plain, type Servers } from './arguments.ts'
import { ClusterAccess } from './cluster/cluster-access.ts'
import { discover } from './discover.ts'
import type { AdminRequest, Transport } from './transport.ts'
import type { AdminBroker, AdminOptions } from './types.ts'

const REQUEST_TIMEOUT_MS = 10_000

export async function connect(
  servers: Servers | AdminBroker | undefined,
  options: AdminOptions,
): Promise<Transport> {
  const { authSecret = '', tls, requestTimeoutMs } = plain(options)
  if (servers !== undefined && 'request' in servers) return embeddedTransport(servers)
  const api = new Api({
    lookupds: servers?.lookupds,
    nsqdSecret: authSecret,
    requestTimeoutMs: requestTimeoutMs ?? REQUEST_TIMEOUT_MS,
    isTimeoutFixed: requestTimeoutMs !== undefined,
    quotesErrors: true,
    ...(tls === undefined ? {} : { tls }),
  })
  try {
    const found = servers ?? (await localCluster(api))
    return httpTransport(api, found, requestTimeoutMs ?? REQUEST_TIMEOUT_MS)
  } catch (error) {
    api.close()
    throw error
  }
}

function embeddedTransport(broker: AdminBroker): Transport {
  async function request(
    address: string,
    { method, path, params, body }: AdminRequest,
  ): Promise<Json> {
    const target = `${path}?${new URLSearchParams(params).toString()}`
    const { status, text } = await broker.request(method, target, body)
    if (status === 200) return objectIn(parseJson(text || '{}'), 'the response')
    throw new SourceError(reasonIn(text) ?? text, address, status, undefined, codeIn(text))
  }
  const api: Getter = {
    get: async (address, path, params, read) =>
      read(await request(address, { method: 'GET', path, params })),
  }
  const nsqds = [broker.address]
  return {
    lookupds: [],
    discover: async (topic) =>
      topic === undefined
        ? { addresses: nsqds, failed: [], warnings: [] }
        : discover(api, { lookupds: [], nsqds }, topic),
    request,
    close() {},
  }
}

function httpTransport(api: Api, servers: Servers, requestTimeoutMs: number): Transport {
  const transport: Transport = {
    lookupds: servers.lookupds,
    requestTimeoutMs,
    discover: (topic, known) => discover(known ? without(api, known) : api, servers, topic),
    request: (address, request) => api.request(address, request),
    close: () => api.close(),
  }
  const cluster = new ClusterAccess(api, transport, servers)
  return {
    ...transport,
    inCluster: (reach, work) => cluster.run(reach, work),
  }
}

function without(api: Api, known: SourceError): Getter {
  return {
    get: (address, ...rest) =>
      address === known.address ? Promise.reject(known) : api.get(address, ...rest),
  }
}
