import type { ResponseBody } from '@tsq/admin/responses'

import { filterWarningsOf, paramsOf } from '../params.ts'
import { invalidArg } from '../spec/parameter.ts'
import { type Inquiry, type Outcome, total } from './inquiry.ts'

type Settled = Partial<ResponseBody<'Returned'> & ResponseBody<'Dropped'>>

const params = paramsOf('POST /dead/return')

/**
 * `/dead/return` and `/dead/drop` with `cluster=true`.
 *
 * The nodes are asked one after another, each for what remains of the limit. Their order is the same
 * everywhere. So a request with a `request_id` that is repeated at another node sends each node what
 * it got before, and takes nothing more.
 */
export async function settleDead(
  inquiry: Inquiry,
  field: 'returned' | 'dropped',
): Promise<Settled> {
  const { request, members } = inquiry
  if (request.query.has('after')) throw invalidArg('after', 'omitted with cluster=true')
  let remaining = params.limit(request)
  let taken = 0
  const outcomes: Outcome[] = []
  for (const member of members.all()) {
    // Once the limit is used up, a node only counts.
    const share = remaining > 0 ? { limit: String(remaining) } : { dry_run: 'true' }
    const outcome = await inquiry.ask(member, { params: share })
    outcomes.push(outcome)
    const { answer } = outcome
    // A node that has failed may have used all of its share.
    if ('reason' in answer ? answer.mayHaveArrived : answer.status >= 500) remaining = 0
    if (remaining === 0 || 'reason' in answer || answer.status !== 200) continue
    const count = (JSON.parse(answer.text) as Settled)[field]!
    taken += count
    remaining -= count
  }
  const answers = await inquiry.judge<Settled>(outcomes)
  const { bodies } = answers
  const left = total(bodies, field) + total(bodies, 'left') - taken
  // Callers repeat the request until nothing is left, so that must be true of the whole cluster.
  const named = params.id(request)?.size ?? (request.query.has('publish_id') ? 1 : Infinity)
  const isEnough = taken > 0 && (left > 0 || taken >= named)
  if (!isEnough && !answers.isComplete && taken > 0 && !params.dry_run(request))
    throw answers.incomplete(`${taken} were ${field}`)
  return {
    [field]: taken,
    left,
    unstored: total(bodies, 'unstored') || undefined,
    id_taken: total(bodies, 'id_taken') || undefined,
    full: bodies.some(({ full }) => full) || undefined,
    ...filterWarningsOf(request),
    ...answers.require(isEnough).marks,
  }
}
