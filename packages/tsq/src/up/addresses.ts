import { hostPort } from '@tsq/daemon'

/** The formatted addresses of a process; empty if it doesn't listen. */
export function addressesOf(
  host: string,
  { tcp, http }: { readonly tcp?: number | undefined; readonly http?: number | undefined },
): string {
  const addresses: string[] = []
  if (tcp !== undefined) addresses.push(`tcp ${hostPort(host, tcp)}`)
  if (http !== undefined) addresses.push(`http://${hostPort(host, http)}`)
  return addresses.join('  ')
}
