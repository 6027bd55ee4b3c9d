// Row-level security on the store's table. A policy that lets no row pass is refused at once. One with a condition
// may well let all of them pass, so then each statement is checked instead.

import type { Logger } from '@tsq/daemon'
import { policyEffect, type Query, type Queryable, unindexedPolicyEffect } from '@tsq/postgres'

const REMEDY = 'give this role a policy FOR ALL USING (true)'

export class Policies {
  /** Whether a policy had a condition at the last inspection. */
  haveCondition = false
  /** Whether an index could answer the condition for reads. */
  #isIndexed = false
  readonly #table: string
  readonly #logger: Logger

  constructor(table: string, logger: Logger) {
    this.#table = table
    this.#logger = logger
  }

  /** @throws {Error} if a command can affect no row. */
  async inspect(database: Queryable, areActive: boolean): Promise<void> {
    const table = this.#table
    // An INSERT that a policy forbids fails by itself.
    const probes = {
      SELECT: `SELECT FROM ${table}`,
      UPDATE: `UPDATE ${table} SET value = ''`,
      DELETE: `DELETE FROM ${table}`,
    }
    let [haveCondition, isIndexed] = [false, false]
    for (const [command, text] of areActive ? Object.entries(probes) : []) {
      // No key is empty.
      const { blocksAll } = await policyEffect(database, { text: `${text} WHERE key = ''` }, true)
      if (blocksAll) throw this.restricts(command)
      const { filters } = await unindexedPolicyEffect(database, text, false)
      if (filters === '') continue
      haveCondition = true
      if (command === 'SELECT')
        isIndexed = filters !== (await policyEffect(database, { text }, false)).filters
    }
    if (haveCondition && !this.haveCondition) {
      this.#logger.warn(
        `STORE: a row-level security policy of ${table} has a condition, so every statement is checked for skipped rows, which is slower; ${REMEDY}`,
      )
    }
    if (isIndexed && !this.#isIndexed) {
      this.#logger.warn(
        `STORE: an index or the partitions of ${table} can answer its row-level security policy, so hidden rows may go unnoticed and count as absent; drop the index, or ${REMEDY}`,
      )
    }
    this.haveCondition = haveCondition
    this.#isIndexed = isIndexed
  }

  /** @throws {Error} if a policy hides a row from this read. */
  async expectVisible(
    database: Queryable,
    { text, values }: Pick<Query, 'text' | 'values'>,
  ): Promise<void> {
    const { hasSkipped } = await policyEffect(database, { text, values }, true)
    if (hasSkipped) throw this.restricts('SELECT')
  }

  restricts(command: string): Error {
    return new Error(`row-level security restricts ${command} on ${this.#table}; ${REMEDY}`)
  }
}
