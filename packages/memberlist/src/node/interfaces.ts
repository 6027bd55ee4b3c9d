import { networkInterfaces } from 'node:os'

import { AddressRange } from '../core/address.ts'

const PRIVATE = ['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10', 'fc00::/7']
const LOCAL = ['127.0.0.0/8', '169.254.0.0/16', '::1/128', 'fe80::/10']
const privateRanges = PRIVATE.map((text) => AddressRange.parse(text)!)
const localRanges = LOCAL.map((text) => AddressRange.parse(text)!)

/** Whether the address is outside the private, loopback and link-local ranges. */
export function isPublicAddress(address: string): boolean {
  return ![...privateRanges, ...localRanges].some((range) => range.includes(address))
}

/**
 * The addresses that a socket bound to `bound` listens on: all local ones for `0.0.0.0` and `::`.
 */
export function listenedAddresses(bound: string): string[] {
  if (bound !== '0.0.0.0' && bound !== '::') return [bound]
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  return all.map(({ address }) => address)
}

/**
 * The first private address of this machine. IPv4 is preferred.
 *
 * @param hasIpv6 whether an IPv6 address is acceptable
 */
export function findPrivateAddress(hasIpv6: boolean): string | undefined {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  const found = all.filter(
    ({ address, internal }) => !internal && privateRanges.some((range) => range.includes(address)),
  )
  const ipv4 = found.find(({ family }) => family === 'IPv4')
  return (ipv4 ?? (hasIpv6 ? found[0] : undefined))?.address
}
