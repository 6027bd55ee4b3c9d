import { hostPort, type HttpClient } from '@tsq/daemon'
import { type ChannelName, isEphemeralName, parseChannelName, type TopicName } from '@tsq/protocol'

import type { LookupdInfo } from './lookupd-info.ts'

/** Uses HTTPS if TLS is wanted and the nsqlookupd has it. */
export function lookupdUrl(info: LookupdInfo, wantsTls: boolean, path: string): URL {
  const { broadcastAddress, httpPort, httpsPort } = info
  const isSecure = wantsTls && httpsPort > 0
  const host = hostPort(broadcastAddress, isSecure ? httpsPort : httpPort)
  return new URL(`${isSecure ? 'https' : 'http'}://${host}${path}`)
}

/**
 * Asks an nsqlookupd for the channels of a topic. Leaves out ephemeral ones, which are created by their consumers.
 *
 * @throws {Error} if it cannot be reached or its response is invalid.
 */
export async function queryChannels(
  client: HttpClient,
  info: LookupdInfo,
  wantsTls: boolean,
  topic: TopicName,
  signal: AbortSignal,
): Promise<ChannelName[]> {
  const url = lookupdUrl(info, wantsTls, '/channels')
  url.searchParams.set('topic', topic)
  const { status, text } = await client.ask(url, { method: 'GET', signal })
  if (status !== 200) throw new Error(`${url.href} returned ${status} ${text.slice(0, 200)}`)
  const response: unknown = JSON.parse(text)
  const isObject = typeof response === 'object' && response !== null
  const names: unknown = isObject && 'channels' in response ? response.channels : undefined
  if (!Array.isArray(names)) throw new Error(`${url.href} returned no list of channels`)
  return names
    .map((name: unknown) => (typeof name === 'string' ? parseChannelName(name) : undefined))
    .filter((name) => name !== undefined)
    .filter((name) => !isEphemeralName(name))
}
