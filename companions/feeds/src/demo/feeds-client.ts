import { HttpClient } from '@tsq/daemon'

import type { Activity } from '../activity/activity.ts'

const MAX_ANSWER_BYTES = 4 * 1_024 * 1_024
const CONFLICT = 409

/** A minimal client for the feeds HTTP API. */
export class FeedsClient {
  readonly #address: string
  readonly #http = new HttpClient({
    connectTimeoutMs: 2_000,
    requestTimeoutMs: 10_000,
    keepAliveMs: 5_000,
    maxResponseBytes: MAX_ANSWER_BYTES,
  })

  constructor(address: string) {
    this.#address = address
  }

  /** The newest activities of a feed such as `timeline/amber-otter`. */
  async read(feed: string, limit: number, withCounts = false): Promise<Activity[]> {
    const response = await this.#request(
      'GET',
      `feed/${feed}/?limit=${limit}&withReactionCounts=${withCounts}`,
    )
    return (response as { readonly results: Activity[] }).results
  }

  post(path: string, body: object): Promise<unknown> {
    return this.#request('POST', path, JSON.stringify(body))
  }

  /** A reaction whose id exists already counts as added. */
  async react(reaction: object): Promise<void> {
    await this.#request('POST', 'reaction/', JSON.stringify(reaction), CONFLICT)
  }

  /** Undefined if realtime is off. */
  async realtimeUrl(): Promise<string | undefined> {
    const url = new URL(`http://${this.#address}/ready`)
    const ready = JSON.parse((await this.#http.request(url, { method: 'GET' })).text) as {
      readonly realtime_address: string
    }
    const port = /:(\d+)$/.exec(ready.realtime_address)?.[1]
    if (port === undefined) return undefined
    const isWildcard = /^(?:0\.0\.0\.0|\[::\]):/.test(ready.realtime_address)
    return `http://${isWildcard ? `${url.hostname}:${port}` : ready.realtime_address}/faye`
  }

  async metrics(): Promise<string> {
    const url = new URL(`http://${this.#address}/metrics`)
    return (await this.#http.request(url, { method: 'GET' })).text
  }

  async #request(
    method: 'GET' | 'POST',
    path: string,
    body?: string,
    accepted = 0,
  ): Promise<unknown> {
    const url = new URL(`http://${this.#address}/api/v1.0/${path}`)
    const { status, text } = await this.#http.request(url, {
      method,
      ...(body === undefined ? {} : { body }),
    })
    if (status >= 300 && status !== accepted)
      throw new Error(`${method} ${path}: ${status} ${text}`)
    return JSON.parse(text)
  }

  close(): void {
    this.#http.close()
  }
}
