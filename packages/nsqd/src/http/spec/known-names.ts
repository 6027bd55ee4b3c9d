// Tells a parameter that asks for something from one that a proxy or a client of NSQ adds for its own purposes.

import { isSelectorName, nearest } from '@tsq/daemon'

import { ENDPOINTS } from './endpoints.ts'

/** NSQ's tools add this to every query. */
const FORMAT = 'format'
/** What other brokers call the options of a publish, and tsq's libraries call them beside the routes' own names. */
const FOREIGN =
  /^(?:delay|defer|ttl|expir|countdown|eta$|(?:deliver|run|process)at|priority|(?:message|msg|job|dedupe?|deduplication|group|publish)id|(?:idempotency|partition|ordering|routing)key|(?:max)?(?:attempts|retries))/
/** The options of a job, in tsq's libraries and in other queues. */
const JOB_OPTION =
  /^(?:replace|reuse(?:id)?|afterrun|at|due(?:at|ms)?|(?:schedule|start|perform)d?(?:at|after|in)|notbefore|retry(?:delay|limit|backoff)?|backoff|maxruntime(?:ms)?|(?:job)?name|headers|children|allowfailedchildren|transaction|taskid|unique|debounce|deduplication|singletonkey|repeat|cron|every)$/

const DECLARED: ReadonlySet<string> = new Set(
  [...ENDPOINTS.values()].flatMap(({ required, optional }) =>
    Object.keys({ ...required, ...optional }).map(plain),
  ),
)

function plain(name: string): string {
  return name.toLowerCase().replaceAll(/[_-]/g, '')
}

/**
 * Whether whoever sends this parameter expects an effect: some route declares it, it is a known name of an option, or it is a
 * misspelling.
 *
 * @param known the parameters of the requested route.
 */
export function hasMeaning(name: string, known: readonly string[]): boolean {
  if (name === FORMAT) return false
  const word = plain(name)
  if (DECLARED.has(word) || FOREIGN.test(word) || JOB_OPTION.test(word) || isSelectorName(name))
    return true
  return nearest(name, known) !== undefined
}
