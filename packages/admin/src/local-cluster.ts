// Finds the cluster of this machine when no address is given.

import type { Servers } from './api/arguments.ts'
import { AdminError } from './api/error.ts'
import { Api } from './http/api.ts'
import { SourceError } from './http/upstream-error.ts'
import { listsNodes } from './locate.ts'

const DEFAULTS = { lookupd: '127.0.0.1:4161', nsqd: '127.0.0.1:4151' }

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
      throw new AdminError('NO_CLUSTER', `cannot list the cluster's nodes: ${error.message}`)
    }
  }
  return undefined
}
