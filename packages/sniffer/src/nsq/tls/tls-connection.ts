// TLS on a connection to nsqd, which begins behind the answer to IDENTIFY.

import type { Layer } from '../direction.ts'
import { type ClientHello, readClientHello, readServerHello, type ServerHello } from './hello.ts'
import type { TlsSecrets } from './key-log.ts'
import { findOpener, isKnownSuite, type Opener, type TlsSide } from './opener.ts'
import { TlsStream, type TlsWatcher } from './tls-stream.ts'

/** Secrets may be written a little after they are used. So much is held meanwhile. */
const MAX_HELD_BYTES = 1024 * 1024
const VERSIONS: ReadonlyMap<number, string> = new Map([
  [0x0301, 'TLS 1.0'],
  [0x0302, 'TLS 1.1'],
  [0x0303, 'TLS 1.2'],
  [0x0304, 'TLS 1.3'],
])

export interface TlsOptions {
  readonly secrets: TlsSecrets | undefined
  /** What each side says inside. */
  readonly inside: Readonly<Record<TlsSide, Layer>>
  /** It is known what can be read. @param version such as `TLS 1.3`; empty where that was not seen */
  readonly onEncrypted: (version: string, text: string, at: number, isReadable: boolean) => void
}

export class TlsConnection {
  readonly fromClient: TlsStream
  readonly fromNsqd: TlsStream
  readonly #options: TlsOptions
  #client: ClientHello | undefined
  #server: ServerHello | undefined
  #isWaiting = false
  #isTold = false
  #helloAt = 0
  /** What both sides said since it waits, in order. */
  #held: (() => void)[] = []
  #heldBytes = 0

  constructor(options: TlsOptions) {
    this.#options = options
    this.fromClient = new TlsStream(this.#watch('client'), options.inside.client)
    this.fromNsqd = new TlsStream(this.#watch('nsqd'), options.inside.nsqd)
  }

  /** Looks whether the secrets have come by now. */
  look(): void {
    if (!this.#isWaiting) return
    if (this.#find('client') === undefined && this.#heldBytes <= MAX_HELD_BYTES) return
    this.#isWaiting = false
    this.#tell(this.#helloAt)
    const held = this.#held
    this.#held = []
    this.#heldBytes = 0
    for (const act of held) act()
  }

  #watch(side: TlsSide): TlsWatcher {
    const isWaiting = (): boolean => this.#isWaiting
    return {
      get isWaiting() {
        return isWaiting()
      },
      hold: (act, bytes) => {
        this.#held.push(act)
        this.#heldBytes += bytes
        this.look()
      },
      onHandshake: (message, at) => {
        if (side === 'client') this.#client ??= readClientHello(message)
        else if (this.#server === undefined) this.#greet(readServerHello(message), at)
      },
      findOpener: (at) => {
        this.#tell(at)
        return this.#find(side)
      },
    }
  }

  #greet(hello: ServerHello | undefined, at: number): void {
    if (hello === undefined) return
    this.#server = hello
    this.#helloAt = at
    const mayCome = this.#options.secrets?.isGrowing === true && isKnownSuite(hello)
    this.#isWaiting = mayCome && this.#client !== undefined && this.#find('client') === undefined
    if (!this.#isWaiting) this.#tell(at)
  }

  #find(side: TlsSide): Opener | undefined {
    const { secrets } = this.#options
    if (secrets === undefined || this.#client === undefined || this.#server === undefined) {
      return undefined
    }
    return findOpener(side, secrets, this.#client.random, this.#server)
  }

  #tell(at: number): void {
    if (this.#isTold) return
    this.#isTold = true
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
