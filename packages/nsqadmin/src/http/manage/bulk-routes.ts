import { type Outcome, type Preview, wordsOf } from '@tsq/admin/changes'
import { HttpError, type HttpRequest, type Route } from '@tsq/daemon'

import { asHttpError, failureOutcome } from '../../actions/actions.ts'
import type { BulkRequest, BulkResult } from '../../api.ts'
import { admit, withPreview } from '../change-route.ts'
import { channelIn, onlyFields, strictBody, topicIn } from '../params.ts'
import { planFor } from './write-routes.ts'
import type { Target, WriteContext } from '../context.ts'

const MAX_TARGETS = 1_000
const MAX_BODY_BYTES = 512 * 1024
/** Each target is an action of its own, at every node it concerns. */
const TARGETS_AT_A_TIME = 8
/** How many distinct warnings the summary repeats. Each target has its own `message`. */
const MAX_WARNINGS = 5
const ACTIONS: readonly BulkRequest['action'][] = ['pause', 'unpause', 'empty', 'delete']

/** `POST /api/bulk`: one action for many topics or channels. Failures are reported for each target. */
export function bulkRoutes(context: WriteContext): Route[] {
  const { gatekeeper, actions } = context
  const declaration = {
    method: 'POST',
    path: '/api/bulk',
    role: 'operator',
    maxBodyBytes: MAX_BODY_BYTES,
  } as const
  return withPreview(context, declaration, {
    async preview(request): Promise<Preview> {
      const { action, targets } = bulkIn(request)
      if (action === 'delete') gatekeeper.mayChange(request, 'admin')
      const previews = await forAll(targets, (target) =>
        planFor(context, action, target)
          .preview()
          .catch((error: unknown) => unknownEffect(action, target, error)),
      )
      return totalPreview(previews)
    },
    async apply(request): Promise<BulkResult> {
      const { action, targets } = bulkIn(request)
      if (action === 'delete') admit(context, request, 'admin')
      const actor = { request, identity: gatekeeper.identify(request) }
      const results = await forAll(targets, async (target) => {
        const { topic, channel } = target
        const done = await actions
          .run(actor, planFor(context, action, target))
          .catch((error: unknown) => {
            const failure = asHttpError(error)
            return { message: failure.message, results: [], outcome: failureOutcome(failure) }
          })
        return { topic, ...(channel !== undefined && { channel }), ...done }
      })
      return { message: summaryOf(results), targets: results, outcome: totalOutcome(results) }
    },
  })
}

function unknownEffect(action: BulkRequest['action'], target: Target, error: unknown): Preview {
  return {
    effect: action === 'empty' || action === 'delete' ? 'loss' : 'change',
    summary: `The effect on ${wordsOf(target).subject} is unknown.`,
    notes: [],
    gaps: [failureOutcome(asHttpError(error)).summary],
  }
}

function totalPreview(previews: readonly Preview[]): Preview {
  const changing = previews.filter(({ effect }) => effect !== 'none')
  const isLoss = changing.some(({ effect }) => effect === 'loss')
  return {
    effect: isLoss ? 'loss' : changing.length > 0 ? 'change' : 'none',
    summary: `Changes ${changing.length} of the ${previews.length} selected.`,
    notes: previews.flatMap(({ summary, notes }) => [summary, ...notes]),
    gaps: [...new Set(previews.flatMap(({ gaps }) => gaps))],
  }
}

function totalOutcome(targets: BulkResult['targets']): Outcome {
  const outcomes = targets.map(({ outcome }) => outcome)
  const count = (status: Outcome['status']): number =>
    outcomes.filter((one) => one.status === status).length
  const isAll = (status: Outcome['status']): boolean => count(status) === outcomes.length
  const unfinished = count('partial') + count('failed')
  const common = (['unchanged', 'failed'] as const).find(isAll)
  const rest = unfinished === 0 ? '' : `, and ${unfinished} only in part or not at all`
  const failures = targets
    .filter(({ outcome }) => outcome.status === 'failed')
    .map(
      ({ topic, channel, outcome }) => `${wordsOf({ topic, channel }).subject}: ${outcome.summary}`,
    )
  return {
    status: common ?? (unfinished > 0 ? 'partial' : 'done'),
    summary: `Changed ${count('done')} of the ${outcomes.length} selected${rest}.`,
    notes: outcomes.flatMap(({ status, summary, notes }) =>
      status === 'failed' ? notes : [summary, ...notes],
    ),
    gaps: [...failures, ...new Set(outcomes.flatMap(({ gaps }) => gaps))],
  }
}

/** A target that succeeded on every node with a warning has not failed. */
function summaryOf(targets: BulkResult['targets']): string {
  const noted = targets.filter(({ message }) => message !== '')
  const warned = noted.filter(({ results }) => results.length > 0 && results.every(({ ok }) => ok))
  const failed = noted.length - warned.length
  const warnings = [...new Set(warned.map(({ message }) => message))]
  return [
    ...(failed === 0 ? [] : [`WARNING: ${failed} of ${targets.length} failed`]),
    ...warnings.slice(0, MAX_WARNINGS),
    ...(warnings.length > MAX_WARNINGS ? [`and ${warnings.length - MAX_WARNINGS} more`] : []),
  ].join('\n')
}

function bulkIn(request: HttpRequest): {
  readonly action: BulkRequest['action']
  readonly targets: readonly Target[]
} {
  const body = strictBody(request, ['action', 'targets'])
  const action = ACTIONS.find((known) => known === body['action'])
  if (action === undefined) throw new HttpError(400, 'INVALID_ACTION')
  const list: unknown = body['targets']
  if (!Array.isArray(list) || list.length === 0 || list.length > MAX_TARGETS) {
    throw new HttpError(400, 'INVALID_TARGETS')
  }
  const targets = list.map((value: unknown): Target => {
    if (typeof value !== 'object' || value === null) throw new HttpError(400, 'INVALID_TARGETS')
    onlyFields(value, ['topic', 'channel'])
    const { topic, channel } = value as { readonly topic?: unknown; readonly channel?: unknown }
    return {
      topic: topicIn(topic),
      channel: channel === undefined ? undefined : channelIn(channel),
    }
  })
  return { action, targets }
}

async function forAll<T>(
  targets: readonly Target[],
  workOn: (target: Target) => Promise<T>,
): Promise<T[]> {
  const results: T[] = []
  let next = 0
  const work = async (): Promise<void> => {
    while (next < targets.length) {
      const at = next++
      results[at] = await workOn(targets[at]!)
    }
  }
  await Promise.all(Array.from({ length: TARGETS_AT_A_TIME }, work))
  return results
}
