import type { CatalogStore, StoredValue } from '../transport.ts'
import { codeOf, ERROR, type NatsRequests, parseResponse } from './api.ts'
import { creationError } from './creation-errors.ts'
import type { CatalogName, Names } from './names.ts'

/** Room for some 50,000 topics. Accounts may require a limit. */
const MAX_BYTES = 64 * 1024 * 1024
/** What a response to `STREAM.MSG.GET` has besides the value. */
const ENVELOPE_BYTES = 1024

/**
 * The catalog as a JetStream stream with one message for each key, like a key-value bucket. Its subjects are under `tsq.`, so an
 * account needs no further permissions.
 */
export class CatalogBucket implements CatalogStore {
  readonly #nats: NatsRequests
  readonly #names: Names
  readonly #isLimited: boolean
  readonly #catalog: CatalogName
  #exists = false

  /** @param isLimited whether streams must have `max_bytes`. */
  constructor(
    nats: NatsRequests,
    names: Names,
    isLimited = false,
    catalog: CatalogName = 'catalog',
  ) {
    this.#catalog = catalog
    this.#nats = nats
    this.#names = names
    this.#isLimited = isLimited
  }

  async firstFrom(revision: number): Promise<StoredValue | undefined> {
    try {
      const which = { seq: revision, next_by_subj: '>' }
      const found = await this.#nats.streams.getMessage(
        this.#names.catalogStream(this.#catalog),
        which,
      )
      this.#exists = true
      return found === null ? undefined : { revision: found.seq, value: Buffer.from(found.data) }
    } catch (error) {
      if (codeOf(error) !== ERROR.noStream) throw error
      this.#exists = false
      return undefined
    }
  }

  async put(key: string, value: Buffer, revision: number): Promise<number | undefined> {
    // It is read back in base64.
    const maxBytes = ((this.#nats.maxResponseBytes - ENVELOPE_BYTES) * 3) / 4
    if (value.length > maxBytes) {
      throw new Error(
        `the catalog entry of ${this.#catalog === 'catalog' ? 'topic' : 'schedule'} ${key} has ${value.length} bytes, and this NATS leaf node can return ${Math.floor(maxBytes)}: raise max_payload`,
      )
    }
    await this.create()
    // Topic names may have empty parts between dots, which subjects may not.
    const subject = this.#names.catalogSubject(this.#catalog, key.replaceAll('.', '='))
    const headers = { 'Nats-Expected-Last-Subject-Sequence': String(revision) }
    try {
      const response = parseResponse(await this.#nats.request(subject, value, headers))
      return (response as { readonly seq: number }).seq
    } catch (error) {
      const code = codeOf(error)
      if (code === ERROR.wrongLastSequence || code === ERROR.wrongLastSequenceSoon) return undefined
      throw error
    }
  }

  async create(): Promise<void> {
    if (this.#exists) return
    const added = this.#nats.streams.add({
      name: this.#names.catalogStream(this.#catalog),
      subjects: [this.#names.catalogSubject(this.#catalog, '*')],
      retention: 'limits',
      discard: 'new',
      storage: 'file',
      num_replicas: 3,
      max_msgs_per_subject: 1,
      max_bytes: this.#isLimited ? MAX_BYTES : -1,
      deny_delete: true,
    })
    await added.catch((error: unknown) => {
      throw creationError(error)
    })
    this.#exists = true
  }
}
