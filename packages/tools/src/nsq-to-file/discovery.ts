// Topic discovery.

import type { ConnectionOptions } from 'node:tls'

import { ClusterInfo, UpstreamError } from '@tsq/admin'
import { type Logger, MAX_TIMER_MS } from '@tsq/daemon'

import { checkPort } from '../common/clients.ts'
import { FatalError } from '../common/fatal-error.ts'

interface DiscoverySettings {
  /** `host:port` of every nsqlookupd. */
  readonly lookupds: readonly string[]
  readonly tls?: ConnectionOptions | undefined
  /** For an nsqd that gossips and asks for it. */
  readonly nsqdSecret?: string | undefined
  readonly refreshMs: number
  readonly connectTimeoutMs: number
  readonly requestTimeoutMs: number
  readonly logger: Logger
  readonly onTopics: (topics: readonly string[]) => void
}

/** Polls every nsqlookupd for its topics, immediately and then at an interval. */
export class Discovery {
  readonly #settings: DiscoverySettings
  readonly #cluster: ClusterInfo
  #timer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(settings: DiscoverySettings) {
    this.#settings = settings
    this.#cluster = new ClusterInfo({
      lookupds: settings.lookupds,
      ...(settings.tls && { tls: settings.tls }),
      nsqdSecret: settings.nsqdSecret ?? '',
      connectTimeoutMs: settings.connectTimeoutMs,
      requestTimeoutMs: settings.requestTimeoutMs,
    })
  }

  start(): void {
    void this.#poll()
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#cluster.close()
  }

  async #poll(): Promise<void> {
    const { logger, onTopics, refreshMs } = this.#settings
    try {
      const { value: topics, warnings } = await this.#cluster.topics()
      if (this.#isClosed) return
      // A partial result is fine: topics are only ever added.
      for (const warning of warnings) logger.error(`could not retrieve topic list: ${warning}`)
      onTopics(topics)
    } catch (error) {
      if (!(error instanceof UpstreamError)) throw error
      if (this.#isClosed) return
      logger.error(`could not retrieve topic list: ${error.message}`)
    }
    this.#timer = setTimeout(() => void this.#poll(), Math.min(refreshMs, MAX_TIMER_MS))
  }
}

/** The address to query for topics. @throws {FatalError} for anything but `host:port`, with or without a scheme. */
export function hostAndPort(address: string): string {
  const bare = address.replace(/^http:\/\//, '').replace(/\/+$/, '')
  if (/[/?]/.test(bare.replace(/^https:\/\//, ''))) {
    throw new FatalError(`cannot discover topics at ${address}: expected host:port`)
  }
  checkPort(bare)
  return bare
}
