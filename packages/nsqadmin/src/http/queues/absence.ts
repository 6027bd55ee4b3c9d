// Discovery forgets a node's topics as soon as the node stops, and then says that they do not exist.

import { HttpError } from '@tsq/daemon'

import { asHttpError } from '../../actions/actions.ts'
import { notReached } from '../../actions/cluster-admin.ts'
import type { WriteContext } from '../context.ts'

const ABSENT = new Set(['TOPIC_NOT_FOUND', 'CHANNEL_NOT_FOUND'])

/** Returns a handler that rethrows an error, but turns "no such queue" into 502 while a node is missing. */
export function checkAbsence({
  cluster,
  sampler,
}: WriteContext): (error: unknown) => Promise<never> {
  return async (error) => {
    const failure = asHttpError(error)
    if (!ABSENT.has(failure.message)) throw failure
    const departed = await notReached(cluster, sampler, 'lists')
    const gaps = [...sampler.problems.map((problem) => problem.error), ...departed]
    throw gaps.length === 0 ? failure : new HttpError(502, 'UNREACHABLE', {}, gaps.join('\n'))
  }
}
