// Compares a setup's answers with those of the oracle.

import type { Answer } from './answers.ts'
import { type Difference, DIFFERENCES } from './differences.ts'
import type { Script } from './script.ts'
import type { Traits } from './setup.ts'

export class Comparison {
  /** What both the oracle and the setup play. */
  readonly script: Script
  readonly #setup: Traits
  readonly #intended: readonly Difference[]

  constructor(script: Script, setup: Traits) {
    this.#setup = setup
    this.#intended = DIFFERENCES.filter((one) => one.appliesTo(setup))
    this.script = this.#intended.reduce((rest, one) => one.avoid?.(rest, setup) ?? rest, script)
  }

  isSame(expected: Answer, actual: Answer): boolean {
    return this.#textOf(expected) === this.#textOf(actual)
  }

  /**
   * Shows the step that differs, and then the script up to it with the oracle's answers. The
   * difference comes first because reports cut off long messages.
   */
  describe(at: number, expected: readonly Answer[], actual: Answer): string {
    const { steps, ...options } = this.script
    const lines = steps
      .slice(0, at + 1)
      .map(({ call, ...args }, i) => `  ${call} ${brief(args)} -> ${brief(expected[i])}`)
    return [lines.pop(), `  but got ${brief(actual)}`, `  after ${brief(options)}`, ...lines].join(
      '\n',
    )
  }

  #textOf({ text: _text, ...answer }: Answer): string {
    const mask = (rest: Answer, one: Difference): Answer =>
      one.mask?.(rest, this.script, this.#setup) ?? rest
    return JSON.stringify(this.#intended.reduce(mask, answer))
  }
}

function brief(value: unknown): string {
  return JSON.stringify(value).replaceAll('"', '')
}
