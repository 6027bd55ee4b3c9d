import { counted } from '../show/units.ts'
import type { Sniffer } from '../sniffer.ts'
import type { Protocol } from './options.ts'

/** Traffic that reached no connection's decoder, one sentence for each cause. */
export function packetProblems(sniffer: Sniffer, dropped: number, protocol: Protocol): string[] {
  const { packets } = sniffer
  const counts: readonly (readonly [number, string])[] = [
    [dropped, 'dropped by the capture, so counts are too low'],
    [packets.ip.truncatedHeaders, 'cut off inside the TCP header; capture with tcpdump -s 0'],
    ...[...packets.unknownLinks].map(
      ([type, count]) =>
        [
          count,
          `of unsupported link type ${type} skipped; supported are Ethernet, Linux "any", loopback and raw IP`,
        ] as const,
    ),
  ]
  const skipped = counts
    .filter(([count]) => count > 0)
    .map(([count, text]) => `${counted(count, 'packet')} ${text}`)
  const overlooked = sniffer.overlookedPorts.join(',')
  if (overlooked === '') return skipped
  return [
    ...skipped,
    `${protocol === 'nsq' ? 'an nsqd' : 'a server'} on another port has connections that were not decoded; use --port=${overlooked}`,
  ]
}
