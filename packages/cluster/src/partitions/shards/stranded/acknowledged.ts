// A local copy records the last record of its term that NATS has acknowledged, so that a rollback is noticed after a restart too.
// That is kept in the name of an empty file: a rename is atomic without a sync, and needs no disk space.

import path from 'node:path'

import type { LogFiles } from '@tsq/broker'

export interface Acknowledged {
  readonly term: number
  /** The random id of the term, in hexadecimal. */
  readonly writer: string
  readonly record: number
}

const NAME = /^\.acknowledged-(\d+)-([\da-f]+)-(\d+)$/

/** Undefined for the copies of earlier releases. @param names the files of a local copy. */
export function acknowledgedIn(names: readonly string[]): Acknowledged | undefined {
  const match = names.map((name) => NAME.exec(name)).find((found) => found !== null)
  return match && { term: Number(match[1]), writer: match[2]!, record: Number(match[3]) }
}

export class AcknowledgedFile {
  readonly #files: LogFiles
  readonly #folder: string
  #file: string | undefined

  constructor(files: LogFiles, folder: string) {
    this.#files = files
    this.#folder = folder
  }

  /** @throws what the file system reports. */
  save({ term, writer, record }: Acknowledged): void {
    const file = path.join(this.#folder, `.acknowledged-${term}-${writer}-${record}`)
    if (this.#file === undefined) this.#files.replace(file, Buffer.alloc(0), false)
    else if (this.#file !== file) this.#files.rename(this.#file, file)
    this.#file = file
  }
}
