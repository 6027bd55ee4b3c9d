// Parses `--to`, and routes recorded connections to targets.

import type { RecordedConnection } from '../../record/format/recorded.ts'
import { addressOf, splitAddress } from '../../tcp/address.ts'

export interface Target {
  /** `host:port` of an nsqd, or a URL. */
  readonly address: string
  /** Gets only what was published to this nsqd; undefined for everything. */
  readonly from: string | undefined
}

/** Parses `target` or `recorded=target`. A URL may contain `=`. */
export function parseTarget(text: string): Target {
  const [, from, address = ''] = /^(?:([^=/]*)=)?(.*)$/s.exec(text)!
  return { address, from }
}

/** @param isMirrored whether all matching targets get the connection's publishes, or always the same one */
export function targetsFor(
  targets: readonly Target[],
  isMirrored: boolean,
  connection: RecordedConnection,
): readonly string[] {
  const { number } = connection
  const fitting = targets.filter(({ from }) => from === undefined || isAt(connection, from))
  const addresses = fitting.map(({ address }) => address)
  if (isMirrored || addresses.length < 2) return addresses
  return [addresses[number % addresses.length]!]
}

/** An nsqd's TCP address also stands for the HTTP port that follows it. */
function isAt({ nsqd, server }: RecordedConnection, from: string): boolean {
  const tcp = server?.isHttp === true ? splitAddress(from) : undefined
  const http = tcp && addressOf({ host: tcp.host, port: tcp.port + 1 })
  return [nsqd, ...(server?.aliases ?? [])].some((address) => address === from || address === http)
}
