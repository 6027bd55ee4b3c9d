// `tsq up --topology`: applies a topology file once the cluster runs.

import { setTimeout as sleep } from 'node:timers/promises'

import { getOnce, hostPort, StartupError } from '@tsq/daemon'

import { applyAtStart } from '../apply/apply.ts'
import { readTopology } from '../apply/topology.ts'
import type { Cluster } from './cluster.ts'

const READY_LIMIT_MS = 60_000
const READY_POLL_MS = 100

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
      await Promise.all(nsqd.map((address) => untilReady(address, stop)))
      return applyAtStart({ nsqd, wholeCluster: true }, topology)
    }
  } catch (error) {
    throw new StartupError((error as Error).message)
  }
}

/** A replicated node listens before it has reached NATS. Whatever else is wrong, applying the file reports. */
async function untilReady(address: string, stop: AbortSignal): Promise<void> {
  const endMs = performance.now() + READY_LIMIT_MS
  while (performance.now() < endMs) {
    const response = await getOnce(`http://${address}/ready`, READY_LIMIT_MS, stop).catch(
      () => undefined,
    )
    if (response?.status !== 503) return
    await sleep(READY_POLL_MS)
  }
}
