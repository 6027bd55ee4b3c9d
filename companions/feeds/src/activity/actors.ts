// The index from actors to their activities, for the export of a user's data.

import { activitiesBy } from '../store/keys.ts'
import type { Change } from '../store/store.ts'

/** The index changes for an activity whose JSON text changes. An absent text means no activity. */
export function actorChanges(
  id: string,
  oldText: string | undefined,
  newText: string | undefined,
): Change[] {
  const [before, after] = [actorOf(oldText), actorOf(newText)]
  if (before === after) return []
  const changes: Change[] = []
  if (before !== undefined) changes.push([activitiesBy(before) + id, undefined])
  if (after !== undefined) changes.push([activitiesBy(after) + id, ''])
  return changes
}

export function actorOf(text: string | undefined): string | undefined {
  return stringField(text, 'actor')
}

/** One string field of an activity's JSON text. Numbers are not read, so the fast parser is safe. */
export function stringField(text: string | undefined, name: string): string | undefined {
  if (text === undefined) return undefined
  const value = (JSON.parse(text) as Record<string, unknown>)[name]
  return typeof value === 'string' ? value : undefined
}
