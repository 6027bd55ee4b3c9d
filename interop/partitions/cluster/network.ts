import { join } from 'node:path'
import type * as Networks from '../../../e2e/cluster/network.ts'
import { repositoryFolder } from '../../folders.ts'

const MODULE = join(repositoryFolder, 'e2e', 'dist', 'cluster', 'network.js')

export type Network = Networks.Network
export type NetworkNode = Networks.NetworkNode

/** Returns this process's network, which several clusters can share, or the reason why there is none. */
export async function createNetwork(): Promise<Network | string> {
  const { Network } = (await import(MODULE)) as typeof Networks
  const network = Network.create()
  return typeof network === 'string'
    ? `${network} (needs root and apt-get install iproute2)`
    : network
}
