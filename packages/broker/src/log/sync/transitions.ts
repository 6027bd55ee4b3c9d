// The states of a log's sync cycle. docs/dev/storage.md explains them.

/** Nothing awaits a sync. */
export const CLEAN = 0
/** Messages are written, but their sync is not due yet. */
export const DIRTY = 1
/** A sync of everything written is in progress. */
export const SYNCING = 2
/** More was written during the sync. */
export const SYNCING_DIRTY = 3
/** More was written during the sync, and the next sync must follow at once. */
export const SYNCING_DUE = 4
/** The log is closed or deleted. A sync may still be in progress. */
export const CLOSED = 5

export type SyncState =
  | typeof CLEAN
  | typeof DIRTY
  | typeof SYNCING
  | typeof SYNCING_DIRTY
  | typeof SYNCING_DUE
  | typeof CLOSED

/** The state after each event; undefined where the event is a bug. Entering `SYNCING` starts a sync. Any state can be closed. */
type Row = Readonly<Record<'write' | 'due' | 'success' | 'failure', SyncState | undefined>>

export const TRANSITIONS: Readonly<Record<SyncState, Row>> = {
  [CLEAN]: { write: DIRTY, due: CLEAN, success: undefined, failure: undefined },
  [DIRTY]: { write: DIRTY, due: SYNCING, success: undefined, failure: undefined },
  [SYNCING]: { write: SYNCING_DIRTY, due: SYNCING, success: CLEAN, failure: CLEAN },
  [SYNCING_DIRTY]: { write: SYNCING_DIRTY, due: SYNCING_DUE, success: DIRTY, failure: CLEAN },
  [SYNCING_DUE]: { write: SYNCING_DUE, due: SYNCING_DUE, success: SYNCING, failure: CLEAN },
  [CLOSED]: { write: undefined, due: CLOSED, success: CLOSED, failure: CLOSED },
}
