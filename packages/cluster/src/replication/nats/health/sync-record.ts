import { createHash } from 'node:crypto'
import path from 'node:path'

import type { LogFiles, Logger } from '@tsq/broker'

const FILE = '.tsq-nats-synced'

/**
 * Remembers in the data path that every NATS server was seen to sync, so that a later start need not wait for a monitoring
 * port. The record holds only for the same addresses. Losing it costs another check, so errors stop nothing.
 */
export class SyncRecord {
  readonly #files: Pick<LogFiles, 'readWhole' | 'replace' | 'remove'>
  readonly #file: string
  readonly #content: Buffer
  readonly #logger: Logger
  #isVerified = false

  /** @param addresses of the servers and of their monitoring ports. They may contain logins, so only a hash is stored. */
  constructor(
    files: Pick<LogFiles, 'readWhole' | 'replace' | 'remove'>,
    dataPath: string,
    addresses: readonly string[],
    logger: Logger,
  ) {
    this.#files = files
    this.#file = path.join(dataPath, FILE)
    this.#content = Buffer.from(
      createHash('sha256').update(addresses.toSorted().join()).digest('hex'),
    )
    this.#logger = logger
    this.#attempt('read', () => {
      this.#isVerified = files.readWhole(this.#file)?.equals(this.#content) === true
    })
  }

  get isVerified(): boolean {
    return this.#isVerified
  }

  save(): void {
    this.#isVerified = true
    this.#attempt('write', () => this.#files.replace(this.#file, this.#content, false))
  }

  /** Call when a server is seen not to sync. */
  revoke(): void {
    if (!this.#isVerified) return
    this.#isVerified = false
    this.#attempt('remove', () => this.#files.remove(this.#file))
  }

  #attempt(verb: string, run: () => void): void {
    try {
      run()
    } catch (error) {
      const { message } = error as Error
      this.#logger.warn(`REPLICATION: cannot ${verb} ${this.#file} - ${message}`, { about: 'disk' })
    }
  }
}
