import { appendFileSync, existsSync, readFileSync } from 'node:fs'

/** Remembers what has passed, one name per line, so that a long run can be interrupted and resumed. */
export class Progress {
  readonly #file: string | undefined
  readonly #passed: ReadonlySet<string>

  /** Without a file, nothing is remembered. */
  constructor(file: string | undefined) {
    this.#file = file
    const exists = file !== undefined && existsSync(file)
    this.#passed = new Set(exists ? readFileSync(file, 'utf8').split('\n') : [])
  }

  /** Whether it passed in an earlier run. */
  hasPassed(name: string): boolean {
    return this.#passed.has(name)
  }

  pass(name: string): void {
    if (this.#file !== undefined) appendFileSync(this.#file, `${name}\n`)
  }
}
