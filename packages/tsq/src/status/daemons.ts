// The processes of a cluster of `tsq up`.

import { isIP } from 'node:net'
import path from 'node:path'

import { finding, type Finding } from '@tsq/admin'
import { getOnce, hostPort } from '@tsq/daemon'

import type { ClusterState } from '../up/cluster.ts'
import { readState } from '../up/state.ts'

const PING_LIMIT_MS = 2_000

type Daemon = ClusterState['daemons'][number]

export interface CheckedDaemon extends Daemon {
  /** `OK`, or what is wrong with it. */
  readonly health: string
}

export function checkDaemons(daemons: readonly Daemon[]): Promise<CheckedDaemon[]> {
  return Promise.all(daemons.map(async (one) => ({ ...one, health: await healthOf(one) })))
}

async function healthOf({ name, state, host, http }: Daemon): Promise<string> {
  if (state !== 'up') return state
  if (http === undefined) return 'OK'
  const address = hostPort(host, http)
  const isNats = name.startsWith('nats-')
  try {
    const url = `http://${address}/${isNats ? 'healthz' : 'ping'}`
    const { status, text } = await getOnce(url, PING_LIMIT_MS)
    if (!isNats) return text
    return status === 200 ? 'OK' : 'unhealthy'
  } catch {
    return 'no response'
  }
}

export function serversOf(daemons: readonly Daemon[]): { lookupds: string[]; nsqds: string[] } {
  const nsqds = daemons.flatMap(({ name, host, http }) =>
    name.startsWith('nsqd-') && http !== undefined ? [hostPort(host, http)] : [],
  )
  return { lookupds: [], nsqds }
}

/**
 * The state of the `tsq up` that runs these nodes, whichever folder it has. Undefined if there is none, or if the first
 * node does not tell its data path or that cannot be read. The report then lacks its processes.
 */
export async function stateOfSupervisor([node]: readonly string[]): Promise<
  ClusterState | undefined
> {
  if (node === undefined) return undefined
  try {
    const url = new URL(`http://${node}/config/data_path`)
    // The name of a container would be slow to fail.
    if (isIP(url.hostname.replace(/^\[|\]$/g, '')) === 0 && url.hostname !== 'localhost')
      return undefined
    const { status, text } = await getOnce(url.href, PING_LIMIT_MS)
    const state = status === 200 ? await readState(path.dirname(text)) : undefined
    return state !== undefined && serversOf(state.daemons).nsqds.includes(node) ? state : undefined
  } catch {
    return undefined
  }
}

export function daemonFindings(daemons: readonly CheckedDaemon[]): Finding[] {
  return daemons
    .filter(({ health }) => health !== 'OK')
    .map(({ name, health }) =>
      finding('PROCESS_UNHEALTHY', {
        cause: `${name} is not healthy: ${health}`,
        advice: 'restart',
      }),
    )
}
