// The real relay on a table in memory. Only the methods that send SQL are replaced.

import { type OutboxRelayOptions, startOutboxRelay } from '@tsq/outbox'
import { OutboxSession, OutboxTable } from '@tsq/outbox/relay'

import { replace } from '../../simulation/event-loop.ts'
import type { MemoryTable } from '../../simulation/queue/memory-table.ts'
import { trace } from '../queue-calls.ts'
import type { Process } from './process.ts'

/** Longer than a failover. */
const PATIENCE_MS = 20_000
const POLL_MS = 100

/** Resolves with the number of rows that are left. */
export async function runRelay(
  { loop, cleanup }: Process,
  table: MemoryTable,
  servers: Omit<OutboxRelayOptions, 'postgresUrl'>,
): Promise<number> {
  replace(cleanup, OutboxSession, 'open', openSession)
  for (const [name, method] of Object.entries(statementsOn(table)))
    replace(cleanup, OutboxTable.prototype, name, method)
  const logger = { debug: trace, info: trace, warn: trace, error: trace }
  const relay = await startOutboxRelay({ ...servers, logger, postgresUrl: 'postgres://simulated' })
  for (let ms = 0; ms < PATIENCE_MS && table.rows.length > 0; ms += POLL_MS)
    await loop.sleep(POLL_MS)
  await relay.close()
  return table.rows.length
}

async function openSession({ onLock }: { onLock: (isLocked: boolean) => void }): Promise<object> {
  return {
    tryLock: async () => onLock(true),
    unlock: async () => onLock(false),
    // The only statement that the relay sends by itself asks for its privileges.
    read: async () => [{ hasPolicies: false, mayDelete: true }],
    checkLock: async () => {},
    renew: async () => {},
    disconnect: async () => {},
    [Symbol.asyncDispose]: async () => {},
  }
}

function statementsOn(table: MemoryTable): Partial<OutboxTable> {
  return {
    expectWritable: async () => {},
    backlog: async () => ({ lagSeconds: 0, failed: 0 }),
    oldest: async ({ exceptTopics }) =>
      table.rows
        .filter(({ topic }) => !exceptTopics.includes(topic))
        .map(({ seq, id, topic, key, body, headers, due }) => ({
          seq,
          id,
          topic,
          key,
          body,
          size: body.length,
          bytes: null,
          headers: Object.fromEntries(
            Object.entries(headers).map(([name, value]) => [name, JSON.stringify(value)]),
          ),
          delayMs: due - Date.now(),
        })),
    remove: async (rows) => table.remove(({ seq }) => rows.some((row) => row.seq === seq)),
    removeEarlier: async (rows) =>
      table.remove(({ id, seq }) => rows.some((row) => row.id === id && +row.seq > +seq)),
    // A script may add other data under a taken id, but writes no row that is invalid in itself.
    setAside: async (failures) => {
      const invalid = failures.find(({ reason }) => !reason.startsWith('ID_TAKEN'))
      if (invalid !== undefined) throw new Error(`a row is invalid: ${invalid.reason}`)
      table.remove(({ seq }) => failures.some(({ row }) => row.seq === seq))
    },
  }
}
