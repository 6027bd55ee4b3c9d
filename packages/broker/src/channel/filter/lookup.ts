import { LogReader } from '../../log/reading/log-reader.ts'
import { SETTLED } from '../../window/cells.ts'
import type { ChannelView } from '../interfaces.ts'
import { isAddressed } from './channel-filter.ts'
import { Matcher } from './matcher.ts'

/**
 * Whether a filter has skipped a stored message, or is going to. It may block on a read, and is false
 * if that fails.
 */
export function isSkipped({ log, window, messages }: ChannelView, sequence: number): boolean {
  const { filter, filterHistory } = messages
  const isSettled = sequence < window.cursor && window.stateOf(sequence) === SETTLED
  const former = isSettled ? filterHistory?.filterAt(sequence) : undefined
  if (former === undefined) return filter?.excludes(sequence) === true
  if (filterHistory!.wasRemoved(sequence)) return true
  const found = new LogReader(log).find(sequence)
  if (found.kind !== 'frame' || isAddressed(found.dueMs)) return false
  return !new Matcher(former).matches(found.bytes, found.start, found.hasHeaders)
}
