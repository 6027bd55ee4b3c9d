import type { Endpoint } from './stream.ts'

/** The reverse of {@link addressOf}; undefined for anything else. */
export function splitAddress(address: string): Endpoint | undefined {
  const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? []
  return host === undefined ? undefined : { host, port: Number(port) }
}

/** Such as `127.0.0.1:4150` or `[fd00::7]:4150`. */
export function addressOf({ host, port }: Endpoint): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}
