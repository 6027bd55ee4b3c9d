import { networkInterfaces } from 'node:os'

/** The IP addresses by which other machines can reach this one. */
export function externalAddresses(): string[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, address }) => !internal && !address.startsWith('fe80:'))
    .map(({ address }) => address)
}

/** Whether an IP address or `localhost` belongs to the machine with these external addresses. */
export function isOwnHost(host: string, addresses: readonly string[]): boolean {
  return /^(?:127\.\d+\.\d+\.\d+|0\.0\.0\.0|::1?|localhost)$/.test(host) || addresses.includes(host)
}
