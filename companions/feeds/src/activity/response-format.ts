// In responses every activity has `target`, `foreign_id` and `origin`. The store omits empty fields.

import { parseJson } from '@tsq/daemon/json'

import type { FeedId } from '../feed-id.ts'
import type { Activity } from './activity.ts'

const STRING = String.raw`"(?:[^"\\]|\\.)*"`
/** The start of an activity as the API stores it. Matching it saves parsing each activity of a page. */
const STORED = new RegExp(
  `^\\{"id":${STRING},"actor":${STRING},"verb":${STRING},"object":${STRING},("target":${STRING},)?"time":${STRING}(,"foreign_id":)?`,
)

/** Completes the stored JSON of an activity, except for `origin`. */
export function responseJson(text: string): string {
  const match = STORED.exec(text)
  const [, target, foreignId] = match ?? []
  const isUsual =
    match !== null &&
    !text.includes('"to":[]') &&
    (target !== undefined || !text.includes('"target":')) &&
    (foreignId !== undefined || !text.includes('"foreign_id":'))
  if (!isUsual) return JSON.stringify(responseFields(parseJson(text) as Activity))
  if (target !== undefined && foreignId !== undefined) return text
  const missing = (target ? '' : ',"target":""') + (foreignId ? '' : ',"foreign_id":""')
  return `${text.slice(0, -1)}${missing}}`
}

export function responseFields(activity: Activity): Record<string, unknown> {
  const { target = '', foreign_id: foreignId = '' } = activity
  const fields: Record<string, unknown> = { ...activity, target, foreign_id: foreignId }
  if (activity.to?.length === 0) delete fields['to']
  return fields
}

export function withOrigin(text: string, origin?: FeedId): string {
  return `${text.slice(0, -1)},"origin":${origin === undefined ? 'null' : `"${origin}"`}}`
}
