// The options with which a node cannot be taken over. docs/dev/deployment.md#taking-over-a-fleet has the reasons.

import type { NsqdOptions } from '@tsq/nsqd'

import { parseHost } from '../plan.ts'

export const ANY_ADDRESS = new Set(['', '0.0.0.0', '[::]'])

export function splitAddress(address: string): [host: string, port: number] {
  const colon = address.lastIndexOf(':')
  return [address.slice(0, colon), Number(address.slice(colon + 1))]
}

/** Each has its reason, and a way forward. */
export function refusalsOf(options: NsqdOptions): string[] {
  const refusals: string[] = []
  if (options.replicateTo !== '') {
    refusals.push(
      'nsqd already replicates, and its NATS servers cannot move to the cluster\'s keys while they run. Keep running them by hand, or create a cluster with "tsq cluster init", move the publishers to it, and let the consumers empty this one',
    )
  }
  if (options.tlsClientAuthPolicy !== '') {
    refusals.push(
      "nsqd demands a certificate of each client, and tsq's commands have none to show, so they could neither check nor restart the cluster. Give the clients logins and remove --tls-client-auth-policy, or move the nodes by hand",
    )
  }
  if (options.tlsKeyLog !== '')
    refusals.push("tsq's unit lets nsqd write only to its data path; remove --tls-keylog")
  const listeners: [flag: string, address: string, advertised: number][] = [
    ['tcp', options.tcpAddress, options.broadcastTcpPort],
    ['http', options.httpAddress, options.broadcastHttpPort],
  ]
  if (options.tlsCert !== '') listeners.push(['https', options.httpsAddress, 0])
  for (const [flag, address, advertised] of listeners) {
    const [host, port] = splitAddress(address)
    if (!(port > 0) || !(ANY_ADDRESS.has(host) || parseHost(host) !== undefined)) {
      refusals.push(
        `the other machines cannot reach --${flag}-address=${address}; give nsqd a fixed port on an address that they can`,
      )
    } else if (advertised !== 0 && advertised !== port) {
      refusals.push(
        `nsqd listens on port ${port} but advertises ${advertised}, and nothing would forward the cluster's further ports. Let it listen on the port that it advertises, or move the nodes by hand`,
      )
    }
  }
  return refusals
}
