import { parseTopicName } from '@tsq/protocol'

import type { EntryKind } from '../partitions/catalog/catalog.ts'
import * as json from '../json-codec.ts'
import type { CatalogStore } from '../replication/transport.ts'
import { type ClusterContext, persistently } from './context.ts'
import { BackupError } from './envelope.ts'

interface Named {
  readonly format: number
  readonly name: string
}

export interface StoredEntry<E> {
  readonly entry: E
  /** As in NATS, with the fields that this version does not know. */
  readonly value: Buffer
}

/** Reads a catalog. Unlike `Catalog`, this never writes, and does not skip what it cannot decode. @throws {BackupError} */
export async function readEntries<E extends Named>(
  context: ClusterContext,
  store: CatalogStore,
  kind: EntryKind<E>,
): Promise<Map<string, StoredEntry<E>>> {
  const entries = new Map<string, StoredEntry<E>>()
  for (let position = 0; ;) {
    const next = position + 1
    const what = `read the catalog of ${kind.noun}s`
    const found = await persistently(context, what, () => store.firstFrom(next))
    if (found === undefined) return entries
    const entry = decodeEntry(kind, found.value)
    if (entry === undefined) {
      throw new BackupError(
        `cannot ${what}: revision ${found.revision} is invalid, or needs a newer tsq`,
      )
    }
    entries.set(entry.name, { entry, value: found.value })
    position = found.revision
  }
}

export function decodeEntry<E extends Named>(kind: EntryKind<E>, value: Buffer): E | undefined {
  const entry = json.tryParse(kind.codec, value)
  const isValid = entry?.format === kind.format && parseTopicName(entry.name) !== undefined
  return isValid ? entry : undefined
}
