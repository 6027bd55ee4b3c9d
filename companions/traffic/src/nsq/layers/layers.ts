import type { Direction } from '../direction.ts'
import type { Layer, Reader } from '../reader.ts'
import type { Negotiated } from '../identity.ts'
import type { SessionOptions } from '../session-options.ts'
import { TlsConnection, type TlsOptions } from '../tls/tls-connection.ts'
import { DeflateLayer } from './deflate-layer.ts'
import { SnappyLayer } from './snappy-layer.ts'

type Compression = NonNullable<Negotiated['compression']>

interface Side {
  readonly reader: Reader
  readonly direction: Direction
}

/**
 * Installs the layers that begin after the response to IDENTIFY: TLS, compression, or compression inside TLS. nsqd's
 * first frame in each layer is an OK.
 */
export class Layers {
  readonly #client: Side
  readonly #nsqd: Side
  readonly #options: SessionOptions
  readonly #onEncrypted: TlsOptions['onEncrypted']
  #tls: TlsConnection | undefined
  /** Whether nsqd's next OK confirms a layer instead of responding to a command. */
  #isBeginning = false
  /** The compression that begins inside of TLS. */
  #next: Compression | undefined

  constructor(
    client: Side,
    nsqd: Side,
    options: SessionOptions,
    onEncrypted: TlsOptions['onEncrypted'],
  ) {
    this.#client = client
    this.#nsqd = nsqd
    this.#options = options
    this.#onEncrypted = onEncrypted
  }

  /** Call it while the response to IDENTIFY is being read. */
  negotiate({ hasTls, compression }: Negotiated, at: number): void {
    if (hasTls) this.#encrypt(compression, at)
    else if (compression !== undefined) this.#compress(compression, at)
    else if (this.#client.reader.isStopped) this.#client.direction.resume(undefined, at)
  }

  /** Call it for each OK. Returns whether it confirmed a layer. */
  takeResponse(at: number): boolean {
    if (!this.#isBeginning) return false
    this.#isBeginning = false
    const next = this.#next
    this.#next = undefined
    if (next !== undefined) this.#compress(next, at)
    return true
  }

  /** Call it when a response is missing from the capture. */
  loseResponse(at: number): void {
    this.#isBeginning = false
    this.#next = undefined
    if (this.#client.reader.isStopped) this.#client.direction.resume(undefined, at)
  }

  /** Retries TLS records that are waiting for their secrets. */
  retryDeferred(): void {
    this.#tls?.retryDeferred()
  }

  #encrypt(compression: Compression | undefined, at: number): void {
    const [client, nsqd] = [this.#client.direction, this.#nsqd.direction]
    this.#isBeginning = true
    this.#next = compression
    this.#tls = new TlsConnection({
      secrets: this.#options.secrets,
      inside: { client: client.inside, nsqd: nsqd.inside },
      onEncrypted: this.#onEncrypted,
    })
    this.#nsqd.reader.isStopped = true
    nsqd.encrypt(this.#tls.fromNsqd, at)
    client.encrypt(this.#tls.fromClient, at)
    if (compression === undefined) client.resume(undefined, at)
  }

  #compress(compression: Compression, at: number): void {
    this.#isBeginning = true
    this.#nsqd.reader.isStopped = true
    this.#nsqd.direction.begin(this.#decompress(compression, this.#nsqd.reader))
    this.#client.direction.resume(this.#decompress(compression, this.#client.reader), at)
  }

  #decompress(compression: Compression, reader: Reader): Layer {
    if (compression === 'snappy') return new SnappyLayer(reader)
    return new DeflateLayer(reader, this.#options.maxBodyBytes)
  }
}
