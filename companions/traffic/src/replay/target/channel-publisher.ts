// A publish to one channel has no TCP command, so it goes to the target's HTTP API.

import { once } from 'node:events'
import * as http from 'node:http'
import { text } from 'node:stream/consumers'

import { hostPort } from '@tsq/daemon'

import type { RecordedMessage } from '../../record/messages.ts'
import { splitAddress } from '../../tcp/address.ts'
import type { NsqdInfo } from './guard.ts'
import type { ClientOptions } from './reach.ts'

const TIMEOUT_MS = 10_000
const MAX_SHOWN_CHARS = 200
/**
 * The query parameters for the message headers that a proxy might drop. A copy keeps its key as a
 * header, because a target without an order would refuse the parameter `key`.
 */
const PARAMETERS: ReadonlyMap<string, (value: string) => [name: string, value: string]> = new Map([
  ['##id', (id) => ['id', id]],
  ['##key', (key) => ['headers_json', JSON.stringify({ '##key': key })]],
  ['##ttl', (ms) => ['ttl', `${ms}ms`]],
])

export class ChannelPublishError extends Error {
  override readonly name = 'ChannelPublishError'
  readonly code: string
  readonly outcome: 'refused' | 'unsent' | 'unknown'

  constructor(code: string, message: string, outcome: ChannelPublishError['outcome'] = 'refused') {
    super(message)
    this.code = code
    this.outcome = outcome
  }
}

/** The HTTP API of a target. */
export interface TargetApi {
  /** `host:port` or a URL. */
  readonly address: string
  /** Whether it comes from nsqlookupd, so that it may be unreachable from here, and not from `--to-http`. */
  readonly isDiscovered: boolean
}

/** One per target. */
export class ChannelPublisher {
  readonly #target: string
  readonly #api: TargetApi | undefined
  readonly #client: ClientOptions
  readonly #signal: AbortSignal
  #origin: Promise<string | undefined> | undefined

  /** @param target its TCP address */
  constructor(
    target: string,
    api: TargetApi | undefined,
    client: ClientOptions,
    signal: AbortSignal,
  ) {
    this.#target = target
    this.#api = api
    this.#client = client
    this.#signal = signal
  }

  /** Whether the target has a usable HTTP API. It looks only once, so the target must be up. */
  async isAvailable(): Promise<boolean> {
    return (await (this.#origin ??= this.#findOrigin())) !== undefined
  }

  /** Call it after `isAvailable` has returned true. @throws {ChannelPublishError} */
  async publish(topic: string, channel: string, { body, headers }: RecordedMessage): Promise<void> {
    const origin = (await this.#origin)!
    if (this.#client.tls && !/^https:/i.test(origin))
      throw new ChannelPublishError(
        'NO_HTTP_API',
        '--to-http must be an https URL because of tls_v1',
      )
    const query = new URLSearchParams({ topic, channel })
    const fields: Record<string, string> = {}
    for (const [name, given] of Object.entries(headers ?? {})) {
      const value = typeof given === 'string' ? given : JSON.stringify(given)
      const parameter = PARAMETERS.get(name)?.(value)
      if (parameter !== undefined) query.set(...parameter)
      else fields[`x-nsqext-${name}`] = Buffer.from(value).toString('latin1')
    }
    const { authSecret } = this.#client
    if (authSecret)
      fields['authorization'] = `Basic ${Buffer.from(`:${authSecret}`).toString('base64')}`
    await this.#request(new URL(`/pub?${query.toString()}`, origin), fields, body)
  }

  async #findOrigin(): Promise<string | undefined> {
    const api = this.#api
    if (api?.isDiscovered === false)
      return api.address.includes('://') ? api.address : `http://${api.address}`
    // Only --to-http can name an HTTPS port.
    if (this.#client.tls) return undefined
    const { host, port } = splitAddress(this.#target)!
    const origin = `http://${api?.address ?? hostPort(host, port + 1)}`
    try {
      if (api !== undefined) {
        await this.#request(new URL('/ping', origin), {})
        return origin
      }
      // The port after the TCP port will do if the nsqd there says that it is the target.
      const info = JSON.parse(await this.#request(new URL('/info', origin), {})) as NsqdInfo | null
      return info?.tcp_port === port ? origin : undefined
    } catch (error) {
      // A listed nsqd that is unhealthy still has its API.
      const hasResponded = error instanceof ChannelPublishError && error.code.startsWith('HTTP_')
      return api !== undefined && hasResponded ? origin : undefined
    }
  }

  async #request(url: URL, headers: Record<string, string>, body?: Buffer): Promise<string> {
    const { request } = url.protocol === 'https:' ? await import('node:https') : http
    const { tls } = this.#client
    const outgoing = request(url, {
      ...(typeof tls === 'object' ? tls : {}),
      method: body === undefined ? 'GET' : 'POST',
      headers,
      signal: this.#signal,
      timeout: TIMEOUT_MS,
    })
    outgoing.on('timeout', () => outgoing.destroy(new Error('timed out')))
    // An error after the response has begun also ends the reading of its body.
    outgoing.on('error', () => {})
    let status: number
    let responseText: string
    try {
      const [response] = (await once(outgoing.end(body), 'response')) as [http.IncomingMessage]
      status = response.statusCode!
      responseText = await text(response)
    } catch (error) {
      const { code = 'HTTP', message } = error as NodeJS.ErrnoException
      if (/CERT|SSL|TLS|SIGNATURE|EPROTO/.test(code)) throw new ChannelPublishError(code, message)
      throw new ChannelPublishError(code, message, code === 'ECONNREFUSED' ? 'unsent' : 'unknown')
    }
    if (status === 200) return responseText
    throw new ChannelPublishError(`HTTP_${status}`, responseText.slice(0, MAX_SHOWN_CHARS))
  }
}
