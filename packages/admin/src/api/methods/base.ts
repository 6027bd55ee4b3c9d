// `Admin` has one class for each group of its methods. Each extends the previous one only so that
// `Admin` inherits them all. They share nothing but the runner.

import type { Runner } from '../runner.ts'

/** The key of an `Admin`'s runner. It is a symbol, so that no subclass can use it by accident. */
export const RUNNER: unique symbol = Symbol('runner')

export abstract class AdminBase {
  readonly [RUNNER]: Runner

  constructor(runner: Runner) {
    this[RUNNER] = runner
  }
}
