// The NSS key log format, which `node --tls-keylog` and programs with SSLKEYLOGFILE write.
//
// line => label SP client-random(hex) SP secret(hex) LF

const LINE = /^([A-Z][A-Z0-9_]*) ([0-9a-f]{64}) ([0-9a-f]{64,96})\s*$/i

/** TLS secrets, keyed by label and client random. */
export interface TlsSecrets {
  readonly size: number
  /** Whether the key log is still being written. */
  readonly isGrowing: boolean
  find(label: string, clientRandom: Buffer): Buffer | undefined
}

export class KeyLog implements TlsSecrets {
  readonly #secrets = new Map<string, string>()
  #rest = ''
  #readMore: (() => string) | undefined

  get size(): number {
    return this.#secrets.size
  }

  get isGrowing(): boolean {
    return this.#readMore !== undefined
  }

  /** Follows a growing key log. @param readMore returns the text appended since the last call */
  follow(readMore: () => string): void {
    this.#readMore = readMore
  }

  /** Adds the next chunk of a key log. Unknown lines are skipped. */
  add(text: string): void {
    const lines = (this.#rest + text).split('\n')
    this.#rest = lines.pop()!
    for (const line of lines) this.#read(line)
  }

  /** Parses a last line that has no line break. */
  end(): void {
    this.#read(this.#rest)
    this.#rest = ''
  }

  find(label: string, clientRandom: Buffer): Buffer | undefined {
    const key = `${label} ${clientRandom.toString('hex')}`
    if (this.#readMore !== undefined && !this.#secrets.has(key)) this.add(this.#readMore())
    const secret = this.#secrets.get(key)
    return secret === undefined ? undefined : Buffer.from(secret, 'hex')
  }

  #read(line: string): void {
    const [, label, random = '', secret = ''] = LINE.exec(line) ?? []
    if (label !== undefined) this.#secrets.set(`${label} ${random.toLowerCase()}`, secret)
  }
}
