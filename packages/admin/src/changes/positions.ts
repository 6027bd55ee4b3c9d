// Moves a channel to a position, or creates one there.

import type { ChannelStart, TotalResult } from '../api/types.ts'
import { applied, counted, previewOf, wordsOf } from './report.ts'
import type { RehearsedChange, Target } from './types.ts'

type Started = TotalResult<ChannelStart>

/**
 * @param isDryRun whether the caller has asked for a dry run in place of the change.
 * @param run `Admin`'s `seek` or `createChannel`.
 */
export function positioning(
  verb: 'seek' | 'create',
  target: Target,
  isDryRun: boolean,
  run: (dryRun: boolean) => Promise<Started>,
): RehearsedChange<Started> {
  const { subject, item } = wordsOf(target)
  const [does, did] = verb === 'seek' ? ['Moves', 'Moved'] : ['Creates', 'Created']
  const sentence = (start: string, skips: string, { messages, skipped }: Started): string =>
    `${start} ${subject}, with ${counted(messages, item)} to deliver.` +
    (skipped === 0 ? '' : ` ${skips} ${counted(skipped, `unread ${item}`)}.`)
  return {
    dryRun: () => run(true),
    async preview() {
      const result = await run(true)
      const kind = result.skipped > 0 ? 'loss' : 'change'
      return previewOf(result, { kind, summary: sentence(does, 'Skips', result) })
    },
    async apply() {
      const result = await run(isDryRun)
      return isDryRun
        ? applied(result, {
            kind: 'unchanged',
            summary: 'Nothing was changed: this was a dry run.',
          })
        : applied(result, { kind: 'done', summary: sentence(did, 'Skipped', result) })
    },
  }
}
