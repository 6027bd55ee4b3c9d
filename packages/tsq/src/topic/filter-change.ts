// `tsq channel set` says what a filter would skip before it sets one.

import { type Admin, AdminError, describeFilterPreview } from '@tsq/admin/api'
import { filterWarnings } from '@tsq/protocol/values'

import { problemsOf } from '../common/nodes.ts'
import { printable } from '../common/output.ts'
import { confirm, isInteractive } from '../common/safety.ts'

interface FilterCall {
  readonly options: { readonly yes: boolean }
  readonly warn: (text: string) => void
}

/** Resolves to whether the filter may skip messages. @throws if it may skip waiting messages, unless the user agrees or has given `--yes`. */
export async function confirmFilter(
  { options, warn }: FilterCall,
  admin: Admin,
  topic: string,
  channel: string,
  filter: string,
): Promise<boolean> {
  const preview = await admin.previewFilter(topic, channel, filter).catch((error: unknown) => {
    if (!(error instanceof AdminError) || error.code !== 'UNREACHABLE') throw error
    warn(error.message)
    return undefined
  })
  // The change itself reports the same refusal.
  if (preview?.failed.some(({ code }) => code === 'INVALID_SETTING') === true) return false
  const isComplete = preview?.ok === true && preview.departed === undefined
  if (isComplete && preview.skipped + preview.unchecked === 0) return false
  if (preview !== undefined) problemsOf(preview).forEach(warn)
  // They may explain the count. Otherwise they are printed with the result of the change.
  if (!options.yes) for (const text of filterWarnings(filter)) warn(printable(`warning: ${text}`))
  const counted =
    preview === undefined || preview.nodes.length === 0
      ? 'the filter may skip waiting messages'
      : describeFilterPreview(preview)
  const effect = `${topic}/${channel}: ${counted}${isComplete ? '' : '; not every node was counted'}`
  if (options.yes) warn(effect)
  else if (isInteractive()) await confirm(`${effect}. Set it?`)
  else throw new Error(`${effect}. Nothing was changed; to set it, add --yes`)
  return true
}
