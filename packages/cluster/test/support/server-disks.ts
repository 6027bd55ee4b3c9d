import { type Clock, SILENT_LOGGER } from '@tsq/broker'

import { SpaceWatch } from '../../src/replication/nats/space/space-watch.ts'
import type { Bus } from '../../src/replication/transport.ts'

/** The disk of the NATS server beside a node. */
export interface ServerDisk {
  readonly name: string
  readonly totalBytes: number
  freeBytes: number
  /** By NATS. Other files take the rest. */
  usedBytes: number
  isRunning: boolean
}

/** A node's real rules for refusing publishes. @param disks by node id. */
export function watchDisks(
  disks: ReadonlyMap<number, ServerDisk>,
  nodeId: number,
  bus: Bus,
  clock: Clock,
): SpaceWatch | undefined {
  const own = disks.get(nodeId)
  if (own === undefined) return undefined
  const watch = new SpaceWatch({
    node: String(nodeId),
    bus,
    clock,
    logger: SILENT_LOGGER,
    disks: { volumeOf: () => ({ ...own, isShared: false }), leaveFree: () => undefined },
    monitored: () => [{ ...own, limitBytes: undefined, storeFolder: '/nats' }],
    refresh: (onRead) => onRead(),
    unavailableServers: () =>
      new Set([...disks.values()].filter((one) => !one.isRunning).map(({ name }) => name)),
  })
  watch.start()
  return watch
}
