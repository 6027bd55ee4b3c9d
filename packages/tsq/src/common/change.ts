// Runs a change with the preview and the outcome that the web UI shows too. See docs/dev/changes.md.

import type { Admin, AdminResult } from '@tsq/admin/api'
import type { Applied, Change, Outcome, Preview, RehearsedChange } from '@tsq/admin/changes'
import type { Invocation } from '@tsq/daemon/command'

import { type ClusterCall, type destructiveOptions, onCluster, perNode } from './nodes.ts'
import { printable } from './output.ts'
import { confirmLoss, isInteractive, lossRefusal } from './safety.ts'

interface Steps<C, R extends AdminResult> {
  readonly change: (admin: Admin) => C | Promise<C>
  /** The lines that scripts read. By default each node says `OK`. */
  readonly lines?: (result: R) => readonly string[]
  /** Whether to print the notes of the outcome, because the lines do not have them. */
  readonly printsNotes?: boolean
  /** False gives the exit code 1, as a node that has failed does. */
  readonly succeeds?: (done: Applied<R>) => boolean
}

interface AskingSteps<R extends AdminResult> extends Steps<RehearsedChange<R>, R> {
  readonly lines: (result: R) => readonly string[]
  /**
   * For a command whose purpose is not to discard. It asks only if it does, or a node has not said
   * whether it does, and a script is then refused.
   */
  readonly asksOnlyOfLoss?: boolean
  /** Set if it can skip nothing on a node that has not answered. A script then goes on without that node. */
  readonly skipsOnlyCounted?: boolean
  /** For a command whose purpose is to discard: what else a dry run shows it to discard. A script is refused for that. */
  readonly sideEffects?: ((dryRun: R) => readonly string[]) | undefined
}

/** On a terminal, the outcome's sentence follows the lines of the nodes. */
export async function changeOnCluster<R extends AdminResult>(
  call: ClusterCall,
  steps: Steps<Change<R>, R>,
): Promise<boolean> {
  const { lines = (result: R) => perNode(result, () => 'OK'), succeeds = () => true } = steps
  let done: Applied<R> | undefined
  const apply = async (admin: Admin): Promise<R> => {
    done = await (await steps.change(admin)).apply()
    if (steps.printsNotes === true) warnOfNotes(call, done.outcome, done.result)
    return done.result
  }
  const isOk = await onCluster(call, apply, (result) => [
    ...lines(result),
    ...(isInteractive() ? [done!.outcome.summary] : []),
  ])
  return isOk && succeeds(done!)
}

/** Like {@link changeOnCluster}, with `--dry-run`. On a terminal it first shows the preview, and asks. See docs/dev/changes.md#scripts. */
export function askAndChange<R extends AdminResult>(
  call: Invocation<typeof destructiveOptions>,
  steps: AskingSteps<R>,
): Promise<boolean> {
  const { dryRun, yes } = call.options
  if (dryRun) {
    const rehearse = async (admin: Admin): Promise<R> => {
      const change = await steps.change(admin)
      const result = await change.dryRun()
      if (steps.printsNotes === true) warnOfNotes(call, await change.preview(), result)
      return { ...result, dryRun }
    }
    return onCluster(call, rehearse, (result) => [
      ...steps.lines(result),
      'dry run: nothing was changed',
    ])
  }
  const confirmed = async (admin: Admin): Promise<Change<R>> => {
    const change = await steps.change(admin)
    if (!yes && (isInteractive() || steps.asksOnlyOfLoss === true)) {
      const preview = await change.preview()
      const excusesGaps = steps.skipsOnlyCounted === true && !isInteractive()
      const isHarmless = preview.effect !== 'loss' && (preview.gaps.length === 0 || excusesGaps)
      if (!isHarmless || steps.asksOnlyOfLoss !== true) await confirmPreview(call, preview)
    } else if (!yes && steps.sideEffects !== undefined) {
      const lost = steps.sideEffects(await change.dryRun())
      if (lost.length > 0) throw lossRefusal(printable(`this also discards ${lost.join(', ')}`))
    }
    const apply = async () => {
      const { result, outcome } = await change.apply()
      return { result: { ...result, dryRun }, outcome }
    }
    return { ...change, apply }
  }
  return changeOnCluster(call, { ...steps, change: confirmed })
}

/** @throws unless the user agrees. */
export function confirmPreview(
  { warn }: Pick<ClusterCall, 'warn'>,
  { summary, notes, gaps, nodes = [] }: Preview,
): Promise<undefined> {
  for (const text of [...gaps, ...notes]) warn(printable(text))
  const where = nodes.length === 0 ? '' : ` on ${nodes.join(', ')}`
  const effect = printable(summary.replace(/\.$/, ''))
  return confirmLoss(effect, printable(`${summary} Continue${where}?`))
}

/** The result's own warnings are printed with it. */
function warnOfNotes(call: ClusterCall, { notes }: Outcome | Preview, result: AdminResult): void {
  for (const note of notes) if (!result.warnings.includes(note)) call.warn(printable(note))
}
