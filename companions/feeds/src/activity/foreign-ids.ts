// The index from a feed and a foreign id to activity ids, for removal by foreign id:
//
//   record => stamp { " " id }      the stamp of the last removal; "-" before the first

const NEVER = '-'
/** Per foreign id. Older activities drop out of the index, and can then be removed only by id. */
const MAX_IDS = 1_000

function stampOf(record: string | undefined): string {
  return record?.split(' ', 1)[0] ?? NEVER
}

/** Whether there was a removal after `at`. */
export function areRemoved(record: string | undefined, at: string): boolean {
  const stamp = stampOf(record)
  return stamp !== NEVER && stamp > at
}

/** The stamp of the last removal, if any. */
export function removedSince(record: string): string | undefined {
  const stamp = stampOf(record)
  return stamp === NEVER ? undefined : stamp
}

/** A record without a removal. */
export function withIds(ids: readonly string[]): string {
  return [NEVER, ...ids].join(' ')
}

export function idsIn(record: string | undefined): string[] {
  return record?.split(' ').slice(1) ?? []
}

export function withId(record: string | undefined, id: string): string {
  const ids = idsIn(record)
  if (ids.includes(id)) return record!
  return [stampOf(record), ...[...ids, id].toSorted().slice(-MAX_IDS)].join(' ')
}

export function removedAt(record: string | undefined, at: string): string {
  return areRemoved(record, at) ? record! : [at, ...idsIn(record)].join(' ')
}
