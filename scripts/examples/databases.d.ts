// The database libraries in the outbox guide's examples, reduced to what those use. The real ones are tested in
// e2e/outbox/libraries.release.test.ts.

import type { Outbox } from 'tsq'

type Transaction = Parameters<Outbox['publish']>[0]
type Runs<Tx> = (work: (tx: Transaction & Tx) => Promise<void>) => Promise<void>

interface Insert {
  values(row: object): Insert
  insert(row: object): Insert
  returning(columns?: string): Promise<object[]>
  returningAll(): { executeTakeFirstOrThrow(): Promise<object> }
}

declare global {
  const outbox: Outbox
  const data: object
  const orders: object
  const Order: object
  const prisma: { $transaction: Runs<{ order: { create(args: object): Promise<object> } }> }
  const db: {
    transaction: Runs<{ insert(table: object): Insert }> &
      (() => { execute: Runs<{ insertInto(table: string): Insert }> })
  }
  const knex: { transaction: Runs<(table: string) => Insert> }
  const dataSource: { transaction: Runs<{ save(entity: object, row: object): Promise<object> }> }
  const sql: { begin: Runs<(first: object, ...values: unknown[]) => Promise<object[]>> }
}
