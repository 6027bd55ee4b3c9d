import type { Timing } from './core/settings.ts'
import { refuseExtraArgument } from './extra-arguments.ts'

const PRESET_HINT = 'to change a value, write { ...lan(), probeIntervalMs: 2000 }'
const LAN: Timing = {
  probeIntervalMs: 1_000,
  probeTimeoutMs: 500,
  indirectChecks: 3,
  tcpPings: true,
  awarenessMaxMultiplier: 8,
  suspicionMult: 4,
  suspicionMaxTimeoutMult: 6,
  retransmitMult: 4,
  gossipIntervalMs: 200,
  gossipNodes: 3,
  gossipToTheDeadMs: 30_000,
  pushPullIntervalMs: 30_000,
  tcpTimeoutMs: 10_000,
  deadNodeReclaimMs: 0,
}

/** Timing for a local network. */
export function lan(): Timing {
  refuseExtraArgument('lan()', arguments, 0, PRESET_HINT)
  return { ...LAN }
}

/** Timing for a wide-area network. */
export function wan(): Timing {
  refuseExtraArgument('wan()', arguments, 0, PRESET_HINT)
  return {
    ...LAN,
    probeIntervalMs: 5_000,
    probeTimeoutMs: 3_000,
    suspicionMult: 6,
    gossipIntervalMs: 500,
    gossipNodes: 4,
    gossipToTheDeadMs: 60_000,
    pushPullIntervalMs: 60_000,
    tcpTimeoutMs: 30_000,
  }
}

/** Timing for members on one machine. */
export function local(): Timing {
  refuseExtraArgument('local()', arguments, 0, PRESET_HINT)
  return {
    ...LAN,
    probeTimeoutMs: 200,
    indirectChecks: 1,
    suspicionMult: 3,
    retransmitMult: 2,
    gossipIntervalMs: 100,
    gossipToTheDeadMs: 15_000,
    pushPullIntervalMs: 15_000,
    tcpTimeoutMs: 1_000,
  }
}
