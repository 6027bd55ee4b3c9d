// The children of an earlier job may still be running, or be retried, when a new job with children takes
// its id. The new family cancels them, and waits for their runs. See docs/dev/children.md#starting-again.

import { HeaderFinder, HEADERS_LENGTH_BYTES, PARENT_HEADER } from '@tsq/protocol'

import { childCountOf } from '../log/parents.ts'
import { headerTextOf } from '../log/reading/found-frame.ts'
import { findOne } from '../log/reading/log-reader.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { PartState } from '../part/part-state.ts'
import type { StoredFamilies } from './stored-families.ts'

const ID = new HeaderFinder('##id')
const PARENT = new HeaderFinder(PARENT_HEADER, { isRare: true })

/** Where the family of a message begins. That is the message itself unless it is a parent that can be read. */
export function firstOfFamily(log: TopicLog, sequence: number): number {
  const found = findOne(log, sequence)
  return sequence - (found.kind === 'frame' ? (childCountOf(found.dueMs) ?? 0) : 0)
}

/**
 * Whether a family that is about to be stored has the id of children that are stopped, or are being
 * retried. The family is length(uint16) JSON body.
 */
export function followsChildren(
  part: PartState,
  families: StoredFamilies,
  source: Buffer,
  start: number,
): boolean {
  const headers = start + HEADERS_LENGTH_BYTES
  if (!ID.find(source, headers, headers + source.readUInt16BE(start))) return false
  const id = source.toString('utf8', ID.start, ID.end)
  return stoppedByParentId(part).has(id) || families.childRetriesOfId(id).length > 0
}

/** The pending retries of the children of earlier jobs with a stored parent's id. */
export function retriedChildrenBefore(
  log: TopicLog,
  families: StoredFamilies,
  parent: number,
): number[] {
  const id = families.hasRetries ? headerOf(log, parent, ID) : undefined
  return id === undefined ? [] : families.childRetriesOfId(id).filter((retry) => retry < parent)
}

/** For each of some stored parents that has any: the stopped children of earlier jobs with its id. */
export function stoppedChildrenBefore(
  part: PartState,
  parents: readonly number[],
): (readonly [parent: number, runs: readonly number[]])[] {
  const stopped = stoppedByParentId(part)
  if (stopped.size === 0) return []
  return parents.flatMap((parent) => {
    const id = headerOf(part.log, parent, ID)
    const sameId = id === undefined ? undefined : stopped.get(id)
    if (sameId === undefined) return []
    const first = firstOfFamily(part.log, parent)
    return [[parent, sameId.filter((run) => run < first)] as const]
  })
}

function stoppedByParentId({ channels, log }: PartState): Map<string | undefined, number[]> {
  const runs = [...channels.values()].flatMap(({ stopped }) => [...stopped])
  return Map.groupBy(runs, (run) => headerOf(log, run, PARENT))
}

function headerOf(log: TopicLog, sequence: number, header: HeaderFinder): string | undefined {
  const found = findOne(log, sequence)
  return found.kind === 'frame' ? headerTextOf(found, header) : undefined
}
