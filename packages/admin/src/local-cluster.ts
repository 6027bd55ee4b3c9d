// Finds the cluster of this machine when no address is given.

import type { Servers } from './api/arguments.ts'
import { AdminError } from './api/error.ts'
import { Api } from './http/api.ts'
import { SourceError } from './http/upstream-error.ts'
import { listsNodes } from './locate.ts'

const DEFAULTS = { lookupd: '127.0.0.1:4161', nsqd: '127.0.0.1:4151' }

/** A local server accepts connections, but does not answer. */
class SilentServer extends AdminError {
  readonly address: string

  constructor(address: string, message: string) {
    super('NO_CLUSTER', message)
    this.address = address
  }
}

/**
 * The local nsqlookupd, else a local nsqd that gossips, else a standalone local nsqd.
 *
 * @throws {AdminError} `NO_CLUSTER` rather than take one node for the whole cluster.
 */
export async function localCluster(api: Api, addresses = DEFAULTS): Promise<Servers> {
  const lookupd = await findLookupd(api, addresses)
  if (lookupd !== undefined) return { lookupds: [lookupd], nsqds: [] }
  const { nsqd } = addresses
  const configured = await api
    .getText(nsqd, '/config/nsqlookupd_tcp_addresses')
    .catch((error: unknown) => {
      const problem = `no nsqlookupd at ${addresses.lookupd}, and no usable nsqd at ${nsqd}`
      throw new AdminError('NO_CLUSTER', `${problem}: ${(error as Error).message}`)
    })
  if (['[]', 'null'].includes(configured.trim())) return { lookupds: [], nsqds: [nsqd] }
  const problem = `the nsqd at ${nsqd} belongs to a cluster, but no nsqlookupd listens at ${addresses.lookupd}`
  throw new AdminError('NO_CLUSTER', problem)
}

/** Like {@link localCluster}, for a diagnosis. A server that hangs is returned too, so that the diagnosis reports it. */
export async function localClusterToInspect(api: Api, addresses = DEFAULTS): Promise<Servers> {
  try {
    return await localCluster(api, addresses)
  } catch (error) {
    if (!(error instanceof SilentServer)) throw error
    const { address } = error
    return address === addresses.nsqd
      ? { lookupds: [], nsqds: [address] }
      : { lookupds: [address], nsqds: [] }
  }
}

/** The local server that lists all nodes, if there is one. @throws {AdminError} `NO_CLUSTER` if one listens but fails. */
export async function findLocalLookupd(): Promise<string | undefined> {
  const api = new Api()
  try {
    return await findLookupd(api, DEFAULTS)
  } finally {
    api.close()
  }
}

async function findLookupd(
  api: Api,
  { lookupd, nsqd }: typeof DEFAULTS,
): Promise<string | undefined> {
  for (const address of [lookupd, nsqd]) {
    try {
      if (await listsNodes(api, address)) return address
    } catch (error) {
      if (!(error instanceof SourceError)) throw error
      const isRefused = (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
      if (isRefused) continue
      const message = `cannot list the cluster's nodes: ${error.message}`
      throw error.isTimeout
        ? new SilentServer(address, message)
        : new AdminError('NO_CLUSTER', message)
    }
  }
  return undefined
}
