import { counted } from '../show/units.ts'
import type { Sniffer } from '../sniffer.ts'

/** Packets that were lost before their ports were known, one sentence for each cause. */
export function packetProblems({ packets }: Sniffer, dropped: number): string[] {
  const counts: readonly (readonly [number, string])[] = [
    [dropped, 'dropped by the capture, so counts are too low'],
    [packets.ip.lostFragments, 'skipped because IP fragments are missing'],
    [packets.ip.truncatedHeaders, 'cut off inside the TCP header; capture with tcpdump -s 0'],
    ...[...packets.unknownLinks].map(
      ([type, count]) =>
        [
          count,
          `of unsupported link type ${type} skipped; supported are Ethernet, Linux "any", loopback and raw IP`,
        ] as const,
    ),
  ]
  return counts
    .filter(([count]) => count > 0)
    .map(([count, text]) => `${counted(count, 'packet')} ${text}`)
}
