// The account of a capture, in words and as JSON.

import { type CaptureAccount, type Reason, REASONS } from '../account.ts'
import { counted, whole } from '../show/units.ts'
import type { Sniffer } from '../sniffer.ts'
import type { Protocol } from './options.ts'

export const EXPLANATIONS: Readonly<Record<Reason, string>> = {
  missing:
    'missing from the capture (dropped packets, a short snapshot length, or only one direction captured)',
  skipped:
    'skipped to find the next command or frame (the capture began inside one, bytes are missing, or the protocol is not NSQ)',
  tls: 'encrypted with TLS; decrypting needs --tls-keylog and a capture that includes the handshake',
  deflate:
    'compressed with deflate, which can be decoded only from the start of a connection; start capturing before the client connects, or use --proxy',
  tunnel: 'inside tunnels; add --decapsulate',
  late: "captured out of order, before the start or after the end of a connection; with several machines' captures, check --clock-ahead",
  partial: 'in a command or frame that was unfinished when the capture ended',
  aborted: 'in a command or frame that was unfinished when its connection closed',
  upgraded:
    'in connections that switched to another protocol, such as WebSocket or a CONNECT tunnel',
  http2:
    'in HTTP/2 connections, which are not decoded; capture where the traffic is HTTP/1.x, such as behind the load balancer',
}

const EXPLANATIONS_OF: Readonly<Record<Protocol, typeof EXPLANATIONS>> = {
  nsq: EXPLANATIONS,
  http: {
    ...EXPLANATIONS,
    skipped:
      'skipped to find the next request and its response (the capture began inside one, bytes are missing, or they are not valid HTTP/1.x)',
    partial: 'in a request or response that was unfinished when the capture ended',
    aborted: 'in a request or response that was unfinished when its connection closed',
  },
}

/** What was lost, one sentence each. Empty if the account is complete. */
export function lossesIn(account: CaptureAccount, protocol: Protocol = 'nsq'): string[] {
  const reasons = REASONS.filter((reason) => reason !== 'aborted')
  return [...undecodedLines(account, reasons, protocol), ...account.problems]
}

/** Whether a sentence of {@link lossesIn} is about HTTP that no capture has whole: at its two ends, and after an upgrade. */
export function isUnavoidable(loss: string): boolean {
  const { skipped, partial, upgraded } = EXPLANATIONS_OF.http
  return [skipped, partial, upgraded].some((explanation) => loss.endsWith(explanation))
}

export function accountLines(
  account: CaptureAccount,
  packets: number,
  protocol: Protocol,
): string[] {
  const { isComplete, payloadBytes, decodedBytes, duplicateBytes, messages, otherRequests } =
    account
  const parts = [
    counted(packets, 'packet'),
    `${whole(decodedBytes)} of ${counted(payloadBytes, 'payload byte')} decoded`,
    ...(duplicateBytes > 0 ? [`${counted(duplicateBytes, 'duplicate byte')} ignored`] : []),
  ]
  const details = [
    ...lossesIn(account, protocol),
    ...undecodedLines(account, ['aborted'], protocol),
  ]
  if (otherRequests > 0) {
    details.push(
      `${counted(otherRequests, 'HTTP request')} other than publishes left out; --protocol=http includes every request`,
    )
  }
  const complete = messages === 0 && otherRequests > 0 ? 'complete for NSQ only' : 'complete'
  return [
    `capture ${isComplete ? complete : 'incomplete'}: ${parts.join(', ')}`,
    ...details.map((line) => `  ${line}`),
  ]
}

export function accountJson(account: CaptureAccount): object {
  return {
    complete: account.isComplete,
    payload_bytes: account.payloadBytes,
    decoded_bytes: account.decodedBytes,
    undecoded_bytes: account.undecodedBytes,
    duplicate_bytes: account.duplicateBytes,
    other_http_requests: account.otherRequests,
    problems: account.problems,
  }
}

export interface CaptureSetup {
  readonly protocol: Protocol
  readonly ports: readonly number[]
  readonly source: 'files' | 'live' | 'proxy'
}

/** The likely reason why a capture showed no messages, with the flag that helps. */
export function whyNoMessages(sniffer: Sniffer, { protocol, ports, source }: CaptureSetup): string {
  const { account, packets, badChecksums } = sniffer
  const watched = `${ports.length === 1 ? 'port' : 'ports'} ${ports.join(', ')}`
  const largest = REASONS.reduce((most, reason) =>
    account.undecodedBytes[reason] > account.undecodedBytes[most] ? reason : most,
  )
  if (badChecksums > 0)
    return 'checksums are wrong, as is usual with offloading; omit --check-checksums'
  if (account.otherRequests > 0 && account.decodedBytes > account.undecodedBytes[largest]) {
    return `the traffic has ${counted(account.otherRequests, 'HTTP request')} but no publish; for a web service, add --protocol=http`
  }
  if (account.undecodedBytes[largest] > 0) {
    const advice = largest === 'missing' ? '; capture whole packets in both directions (--bpf)' : ''
    const more = largest === 'skipped' ? '; check --port, and capture for longer (--for)' : advice
    return `traffic on ${watched} was ${EXPLANATIONS_OF[protocol][largest]}${more}`
  }
  if (source === 'proxy') return 'no client sent any through the address given with --proxy'
  const others = sniffer.busiestOtherPorts(3)
  if (others.length > 0) {
    return `none on ${watched}, but there is traffic on other ports; try --port=${others.join(',')}${protocol === 'nsq' ? ', or --protocol=http for a web service' : ''}`
  }
  if (account.payloadBytes > 0 && protocol === 'http')
    return `the connections on ${watched} carried none`
  if (account.payloadBytes > 0) {
    return `the connections on ${watched} carried none; check that --port lists nsqd's TCP and HTTP ports`
  }
  if (source === 'live') return `no traffic on ${watched}; check --port, -i and --decapsulate`
  if (packets.packets === 0) return "the capture has no packets; check tcpdump's -i and filter"
  return `no TCP payload on ${watched}; check --port, and tcpdump's -i and filter`
}

function undecodedLines(
  { undecodedBytes }: CaptureAccount,
  reasons: readonly Reason[],
  protocol: Protocol,
): string[] {
  return reasons
    .filter((reason) => undecodedBytes[reason] > 0)
    .map(
      (reason) => `${counted(undecodedBytes[reason], 'byte')} ${EXPLANATIONS_OF[protocol][reason]}`,
    )
}
