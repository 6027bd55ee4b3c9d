// Checks a job with children, and packs it into the one message that goes to its log.

import type { Topic } from '@tsq/broker'
import {
  type AddCall,
  type ChannelName,
  type Family,
  familyProblem,
  longestDelayOf,
  type ReplaceCall,
} from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import type { JobHost } from '../host.ts'

/** The body of the message, and the longest delay of a child. @throws {CallError} */
export function packFamily(
  { options }: JobHost,
  topic: Topic,
  call: AddCall | ReplaceCall,
): { readonly body: Buffer; readonly delayMs: number } {
  const { body, body_base64, children = [] } = call
  const family: Family = { body, body_base64, children }
  const problem = familyProblem(family)
  if (problem !== undefined) throw new CallError(400, 'INVALID_CALL', problem)
  if ((call.delay_ms ?? 0) > 0 || call.ttl_ms !== undefined) {
    const detail = 'a job with children runs when they have ended, so it takes no delay and no ttl'
    throw new CallError(400, 'INVALID_CALL', `${detail}; give those to the children`)
  }
  checkSettings(topic, call.channel as ChannelName | undefined)
  for (const [at, job] of [family, ...children].entries()) {
    const headers = 'headers_json' in job ? (job.headers_json ?? '') : ''
    const bodyBytes = Buffer.byteLength(job.body ?? job.body_base64!, job.body ? 'utf8' : 'base64')
    if (bodyBytes + Buffer.byteLength(headers) > options.maxMsgSize)
      throw new CallError(413, 'MSG_TOO_BIG', at === 0 ? undefined : `child ${at - 1} is too big`)
  }
  const packed = Buffer.from(JSON.stringify(family))
  if (packed.length > options.maxBodySize) {
    const detail = `the job and its children take ${packed.length} bytes, and --max-body-size is ${options.maxBodySize}`
    throw new CallError(413, 'MSG_TOO_BIG', detail)
  }
  return { body: packed, delayMs: longestDelayOf(family) }
}

function checkSettings({ name, settings, channels }: Topic, only: ChannelName | undefined): void {
  if (settings.forTopic().dedupeBy !== 'id')
    throw unsupported(`topic ${name} needs dedupe_by=id, because a child's id is not in its body`)
  const all = (only === undefined ? [...channels.keys()] : [only]).map((one) =>
    settings.forChannel(one),
  )
  if (all.some(({ orderBy }) => orderBy !== 'off'))
    throw unsupported(
      `queue ${name} has order_by, but children run side by side and ahead of their parent; use a queue without it`,
    )
  if (!all.some(({ keepResults, keepFinished }) => keepResults && keepFinished !== 'off')) {
    const detail = `a job with children reads their results, but queue ${name} keeps none; turn on its setting keep_results`
    throw new CallError(400, 'RESULTS_NOT_KEPT', detail)
  }
}

function unsupported(detail: string): CallError {
  return new CallError(409, 'CHILDREN_NOT_SUPPORTED', detail)
}
