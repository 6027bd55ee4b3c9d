// TLS on a connection to nsqd, which begins after the response to IDENTIFY.

import type { Layer } from '../reader.ts'
import { type ClientHello, readClientHello, readServerHello, type ServerHello } from './hello.ts'
import type { TlsSecrets } from './key-log.ts'
import { findDecryptor, isKnownSuite, type Decryptor, type TlsSide } from './decryptor.ts'
import { TlsStream, type TlsWatcher } from './tls-stream.ts'

/** A secret may reach the key log shortly after its first use. This much traffic is buffered meanwhile. */
const MAX_HELD_BYTES = 1024 * 1024
const VERSIONS: ReadonlyMap<number, string> = new Map([
  [0x0301, 'TLS 1.0'],
  [0x0302, 'TLS 1.1'],
  [0x0303, 'TLS 1.2'],
  [0x0304, 'TLS 1.3'],
])

export interface TlsOptions {
  readonly secrets: TlsSecrets | undefined
  /** The sinks for each side's plaintext. */
  readonly inside: Readonly<Record<TlsSide, Layer>>
  /** Called once it is known whether decryption works. @param version such as `TLS 1.3`; empty if not captured */
  readonly onEncrypted: (version: string, text: string, at: number, isReadable: boolean) => void
}

export class TlsConnection {
  readonly fromClient: TlsStream
  readonly fromNsqd: TlsStream
  readonly #options: TlsOptions
  #client: ClientHello | undefined
  #server: ServerHello | undefined
  #isWaiting = false
  #isReported = false
  #helloAt = 0
  /** Reads of both sides, in order, that are deferred until the secrets arrive. */
  #held: (() => void)[] = []
  #heldBytes = 0

  constructor(options: TlsOptions) {
    this.#options = options
    this.fromClient = new TlsStream(this.#watch('client'), options.inside.client)
    this.fromNsqd = new TlsStream(this.#watch('nsqd'), options.inside.nsqd)
  }

  /** Runs the deferred reads if the secrets have arrived or the buffer is full. */
  retryDeferred(): void {
    if (!this.#isWaiting) return
    if (this.#find('client') === undefined && this.#heldBytes <= MAX_HELD_BYTES) return
    this.#isWaiting = false
    this.#emit(this.#helloAt)
    const held = this.#held
    this.#held = []
    this.#heldBytes = 0
    for (const action of held) action()
  }

  #watch(side: TlsSide): TlsWatcher {
    const isWaiting = (): boolean => this.#isWaiting
    return {
      get isWaiting() {
        return isWaiting()
      },
      hold: (action, bytes) => {
        this.#held.push(action)
        this.#heldBytes += bytes
        this.retryDeferred()
      },
      onHandshake: (message, at) => {
        if (side === 'client') this.#client ??= readClientHello(message)
        else if (this.#server === undefined) this.#onServerHello(readServerHello(message), at)
      },
      findDecryptor: (at) => {
        this.#emit(at)
        return this.#find(side)
      },
    }
  }

  #onServerHello(hello: ServerHello | undefined, at: number): void {
    if (hello === undefined) return
    this.#server = hello
    this.#helloAt = at
    const mayCome = this.#options.secrets?.isGrowing === true && isKnownSuite(hello)
    this.#isWaiting = mayCome && this.#client !== undefined && this.#find('client') === undefined
    if (!this.#isWaiting) this.#emit(at)
  }

  #find(side: TlsSide): Decryptor | undefined {
    const { secrets } = this.#options
    if (secrets === undefined || this.#client === undefined || this.#server === undefined) {
      return undefined
    }
    return findDecryptor(side, secrets, this.#client.random, this.#server)
  }

  #emit(at: number): void {
    if (this.#isReported) return
    this.#isReported = true
    const name = this.#client?.serverName ?? ''
    const isReadable = this.#find('client') !== undefined
    const hasSecrets = (this.#options.secrets?.size ?? 0) > 0
    const isWhole = this.#client !== undefined && this.#server !== undefined
    const why = isWhole ? 'no matching key in the key log' : 'handshake not captured'
    const texts = [
      name === '' ? '' : `to ${name}`,
      isReadable ? 'decrypted' : 'encrypted from here on',
      hasSecrets && !isReadable ? why : '',
    ]
    const version = VERSIONS.get(this.#server?.version ?? 0) ?? ''
    this.#options.onEncrypted(version, texts.filter(Boolean).join(', '), at, isReadable)
  }
}
