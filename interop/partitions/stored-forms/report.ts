// A run takes many minutes, so a check that fails does not keep the others from running.

import { inspect } from 'node:util'

export class Report {
  hasFailed = false

  /** Prints the line that the check returns, or its error. */
  async check(subject: string, run: () => Promise<string>): Promise<void> {
    try {
      console.log(await run())
    } catch (error) {
      this.hasFailed = true
      console.log(`${subject} has FAILED: ${inspect(error)}`)
    }
  }
}
