import { renameSync, rmSync, writeFileSync } from 'node:fs'

const RETRY_MS = 1_000

/** Keeps the state file of a running cluster current. It is not synced, since it is void once the process has ended. */
export class StateWriter {
  readonly #file: string
  readonly #state: () => unknown
  #retry: NodeJS.Timeout | undefined

  constructor(file: string, state: () => unknown) {
    this.#file = file
    this.#state = state
  }

  /** Renames, so that readers never see a partial file. @throws the error of the file system. */
  write(): void {
    writeFileSync(`${this.#file}.tmp`, `${JSON.stringify(this.#state(), undefined, 2)}\n`)
    renameSync(`${this.#file}.tmp`, this.#file)
  }

  /** Like {@link write}, but leaves a full disk to {@link update}, because consumers must be able to free it. */
  writeFirst(): void {
    try {
      this.write()
    } catch (error) {
      if (!['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    }
  }

  /** A full disk must not end the cluster, so a failure is reported once, and retried until it works. */
  update(warn: (text: string) => void): void {
    const wasFailing = this.#retry !== undefined
    clearTimeout(this.#retry)
    this.#retry = undefined
    try {
      this.write()
    } catch (error) {
      if (!wasFailing) warn(`cannot update ${this.#file}, retrying: ${(error as Error).message}`)
      this.#retry = setTimeout(() => this.update(warn), RETRY_MS).unref()
    }
  }

  remove(): void {
    clearTimeout(this.#retry)
    try {
      rmSync(this.#file, { force: true })
    } catch {
      // Readers ignore the file once the folder is no longer locked.
    }
  }
}
