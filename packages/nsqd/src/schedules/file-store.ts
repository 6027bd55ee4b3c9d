import path from 'node:path'
import { promisify } from 'node:util'

import {
  decodeChecked,
  decodeName,
  encodeChecked,
  encodeName,
  type LogFiles,
  type Logger,
} from '@tsq/broker'
import type { CatalogStore, StoredValue } from '@tsq/cluster/catalog'

const SUFFIX = '.json'

/** The schedules of a node without replication, one file each. Writes are synced off the event loop. */
export class FileStore implements CatalogStore {
  readonly #files: LogFiles
  readonly #folder: string
  /** In the order of their revisions. */
  readonly #values = new Map<string, StoredValue>()
  readonly #writes = new Map<string, Promise<unknown>>()
  #revision = 0
  #hasFolder = false

  /** @throws file system errors. */
  constructor(files: LogFiles, folder: string, logger: Logger) {
    this.#files = files
    this.#folder = folder
    for (const name of files.list(folder).filter((one) => one.endsWith(SUFFIX))) {
      const file = path.join(folder, name)
      const key = decodeName(name.slice(0, -SUFFIX.length))
      const fields = decodeChecked(files.readWhole(file) ?? Buffer.alloc(0))
      if (fields) this.#set(key, Buffer.from(JSON.stringify(fields)))
      else logger.error(`${file} is damaged: schedule ${key} does not run until it is set again`)
    }
  }

  async firstFrom(revision: number): Promise<StoredValue | undefined> {
    for (const stored of this.#values.values()) if (stored.revision >= revision) return stored
    return undefined
  }

  put(key: string, value: Buffer, revision: number): Promise<number | undefined> {
    const putting = this.#put(this.#writes.get(key), key, value, revision)
    const done: Promise<unknown> = putting
      .catch(() => undefined)
      .then(() => this.#writes.get(key) === done && this.#writes.delete(key))
    this.#writes.set(key, done)
    return putting
  }

  /** Resolves once no write is in progress. */
  async flushed(): Promise<void> {
    await Promise.all(this.#writes.values())
  }

  /** @throws file system errors. */
  removeFile(key: string): void {
    this.#files.remove(this.#fileOf(key))
    this.#files.syncFolder(this.#folder)
  }

  async #put(
    earlier: Promise<unknown> | undefined,
    key: string,
    value: Buffer,
    revision: number,
  ): Promise<number | undefined> {
    await earlier
    if ((this.#values.get(key)?.revision ?? 0) !== revision) return undefined
    const fields = JSON.parse(value.toString()) as { readonly definition?: unknown }
    // No other node needs to learn of a deletion, so it leaves no tombstone on disk.
    if (fields.definition === undefined) this.removeFile(key)
    else await this.#write(this.#fileOf(key), encodeChecked(fields))
    return this.#set(key, value)
  }

  #set(key: string, value: Buffer): number {
    this.#values.delete(key)
    this.#values.set(key, { revision: ++this.#revision, value })
    return this.#revision
  }

  #fileOf(key: string): string {
    return path.join(this.#folder, encodeName(key) + SUFFIX)
  }

  async #write(file: string, content: Buffer): Promise<void> {
    const files = this.#files
    if (!this.#hasFolder) {
      files.makeFolder(this.#folder)
      files.syncFolder(path.dirname(this.#folder))
      this.#hasFolder = true
    }
    const draft = `${file}.tmp`
    const descriptor = files.open(draft, 'append')
    try {
      files.truncate(descriptor, 0)
      for (let at = 0; at < content.length;) at += files.writev(descriptor, [content.subarray(at)])
      await promisify(files.syncLater.bind(files))(descriptor)
    } finally {
      files.close(descriptor)
    }
    files.rename(draft, file)
    if (files.syncFolderLater === undefined) files.syncFolder(this.#folder)
    else await promisify(files.syncFolderLater.bind(files))(this.#folder)
  }
}
