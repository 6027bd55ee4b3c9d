// Reloads certificates while a daemon runs. The options objects are updated in place, so the next connection that uses
// one gets the new certificate.

import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { SecureContextOptions, Server } from 'node:tls'
import { isDeepStrictEqual } from 'node:util'

import type { Logger } from '../log/logger.ts'

const INTERVAL_MS = 2_000

interface Watched {
  readonly current: SecureContextOptions
  readonly files: readonly string[]
  readonly load: () => SecureContextOptions | undefined
  /** The contents that were last loaded. */
  contents: string[] | undefined
  /** The last error in the log. */
  problem: string
}

/**
 * Polls certificate files. It compares their contents, because change notifications and timestamps miss a symbolic link
 * that is swapped further up the path, as in a Kubernetes secret.
 */
export class TlsReloader {
  readonly #logger: Logger
  readonly #watched: Watched[] = []
  #timer: NodeJS.Timeout | undefined

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /**
   * @param current what `load` returned at the start; nothing is watched if it is undefined.
   * @param files the paths that `load` reads; empty ones are skipped.
   * @param load throws if the files are invalid.
   */
  watch(
    current: SecureContextOptions | undefined,
    files: readonly string[],
    load: Watched['load'],
  ): void {
    const named = files.filter((file) => file !== '')
    if (current === undefined || named.length === 0) return
    this.#watched.push({ current, files: named, load, contents: undefined, problem: '' })
    this.#timer ??= setInterval(() => {
      for (const watched of this.#watched) this.#poll(watched)
    }, INTERVAL_MS).unref()
  }

  close(): void {
    clearInterval(this.#timer)
  }

  #poll(watched: Watched): void {
    const names = watched.files.join(', ')
    try {
      const contents = watched.files.map((file) => readFileSync(file, 'latin1'))
      if (!isDeepStrictEqual(contents, watched.contents) && update(watched)) {
        this.#logger.info(`TLS: reloaded ${names}`)
      }
      watched.contents = contents
      watched.problem = ''
    } catch (error) {
      const { message } = error as Error
      if (message === watched.problem) return
      watched.problem = message
      this.#logger.error(
        `TLS: cannot reload ${names}, keeping the current certificates - ${message}`,
        { about: 'reload', lasts: () => watched.problem === message },
      )
    }
  }
}

/** Returns whether anything changed. */
function update({ current, load }: Watched): boolean {
  const next = load()
  if (next === undefined || isDeepStrictEqual(next, current)) return false
  if (Buffer.isBuffer(next.cert) && !isDeepStrictEqual(next.cert, current.cert)) {
    const { validFrom, validTo } = new X509Certificate(next.cert)
    if (Date.now() < Date.parse(validFrom) || Date.now() > Date.parse(validTo)) {
      throw new Error(`the new certificate is valid only from ${validFrom} to ${validTo}`)
    }
  }
  Object.assign(current, next)
  return true
}

/** Makes a server apply changes to the options that it was created with, before its next handshake. */
export function followReloads(server: Server, options: SecureContextOptions): void {
  let { cert, key, ca } = options
  server.prependListener('connection', () => {
    if (cert === options.cert && key === options.key && ca === options.ca) return
    server.setSecureContext(options)
    ;({ cert, key, ca } = options)
  })
}
