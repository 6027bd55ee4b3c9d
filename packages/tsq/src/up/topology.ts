// `tsq up --topology`: applies a topology file once the cluster runs.

import { hostPort, StartupError } from '@tsq/daemon'

import { applyAtStart } from '../apply/apply.ts'
import { readTopology } from '../apply/topology.ts'
import type { Cluster } from './cluster.ts'
import { untilReady } from './readiness.ts'

const READY_LIMIT_MS = 60_000

/** Resolves with the warnings. */
export type Provision = (cluster: Cluster, stop: AbortSignal) => Promise<string[]>

/** Reads the file before anything starts. @throws {StartupError} */
export function provisionFrom(path: string): Provision {
  try {
    const topology = readTopology(path)
    return async ({ host, processes }, stop) => {
      const nsqd = processes
        .filter(({ name }) => name.startsWith('nsqd-'))
        .map(({ ports }) => hostPort(host, ports.http ?? 0))
      await Promise.all(nsqd.map((address) => untilReady(address, READY_LIMIT_MS, stop)))
      return applyAtStart({ nsqd, wholeCluster: true }, topology)
    }
  } catch (error) {
    throw new StartupError((error as Error).message)
  }
}
