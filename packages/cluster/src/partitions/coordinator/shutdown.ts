import { type Broker, outlastHandlers } from '@tsq/broker'

import { within } from '../deadline.ts'
import { HANDOVER_MS } from '../shards/times.ts'
import type { Components } from './context.ts'
import type { Routing } from './routing.ts'

/** How long a stopping node waits for the publishes that it has forwarded. */
const FLUSH_MS = 5_000

/**
 * Hands the shards over. Then waits for the handlers whose responses need this node, and for
 * forwarded publishes and responses. Clients are still served meanwhile.
 */
export async function shutDown(
  broker: Broker,
  { peers, remote, shards }: Components,
  routing: Routing,
): Promise<void> {
  const { clock } = broker
  // An empty node may finish its drain between two announcements, and would then be missed.
  if (broker.isDraining) peers.announce()
  let endMs = clock.now() + HANDOVER_MS
  const stopped = shards.stop()
  await within(clock, HANDOVER_MS, stopped)
    .catch(() => {
      // A successor that was still reading may use the rest of the grace period.
      endMs = Math.max(endMs, shards.lateHandoverEndMs)
      return within(clock, endMs - clock.now(), stopped)
    })
    .catch(() => {
      for (const led of shards.led.values()) led.end('its handover did not complete')
    })
  const leftMs = Math.max(endMs - clock.now(), 0)
  const { graceEndMs } = shards
  if (clock.now() < graceEndMs) {
    await outlastHandlers(broker, () => remote.movedCount, graceEndMs)
  }
  await within(
    clock,
    Math.min(FLUSH_MS, leftMs),
    Promise.all([routing.flushed(), remote.flushed()]),
  ).catch(() => undefined)
}
