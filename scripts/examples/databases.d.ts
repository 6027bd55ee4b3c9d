// The database library in the outbox guide's example, reduced to what that uses. The real ones are tested in
// e2e/outbox/libraries.release.test.ts.

import type { Outbox } from 'tsq'

type Transaction = Parameters<Outbox['publish']>[0]
type Runs<Tx> = (work: (tx: Transaction & Tx) => Promise<void>) => Promise<void>

declare global {
  const outbox: Outbox
  const data: object
  const prisma: {
    $transaction: Runs<{ order: { create(args: object): Promise<{ id: number; email: string }> } }>
  }
  const pool: { query(text: string, values: unknown[]): Promise<unknown> }
}
