// Flags and the confirmation prompt of destructive verbs.

import { createInterface } from 'node:readline'

import { boolean, defineOptions, type OptionsOf } from '@tsq/daemon'
import { currentIo } from '@tsq/daemon/command'

export const safetyOptions = defineOptions({
  dryRun: boolean({ flag: 'dry-run', default: false, doc: 'report the effect and change nothing' }),
  yes: boolean({
    flag: 'yes',
    default: false,
    doc: 'do not ask; without a terminal, accept a side effect that discards stored data',
  }),
})

/** Whether a user can both see a prompt and answer it. */
export function isInteractive(): boolean {
  const { stdin, stdout, stderr } = currentIo()
  return stdin.isTTY && (stderr.isTTY || stdout.isTTY)
}

/** @throws unless the answer is yes. */
export async function confirm(question: string): Promise<undefined> {
  const { stdin, stdout, stderr } = currentIo()
  const output = stderr.isTTY ? stderr : stdout
  output.write(`${question} [y/N] `)
  const lines = createInterface({ input: stdin })
  const answer = await new Promise<string>((resolve) => {
    lines.once('line', resolve).once('close', () => resolve(''))
  })
  lines.close()
  if (!/^y(es)?$/i.test(answer.trim())) throw new Error('aborted; nothing was changed')
}

/**
 * Asks about a side effect that discards stored data. A script cannot be asked, so it is refused.
 *
 * @param effect a sentence without its full stop.
 * @throws unless the answer is yes.
 */
export async function confirmLoss(effect: string, question: string): Promise<undefined> {
  if (isInteractive()) return confirm(question)
  throw lossRefusal(effect)
}

export function lossRefusal(effect: string): Error {
  return new Error(`${effect}. Nothing was changed; to accept that, add --yes`)
}

/** Whether a change would be made although nobody is asked and nobody has said yes. */
export function isUnconfirmed({ dryRun, yes }: OptionsOf<typeof safetyOptions>): boolean {
  return !dryRun && !yes && !isInteractive()
}

/**
 * An unquoted shell variable that is empty leaves no trace, so a command without ids may have been meant for a few.
 *
 * @param effect such as `drop all dead letters`.
 */
export function refusalOfAll(effect: string): Error {
  return lossRefusal(`without ids or a selection flag, this would ${effect}`)
}
