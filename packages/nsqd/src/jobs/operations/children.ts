// A page of a job's children, each as `find` would show it. See docs/dev/children.md#reading-the-children.

import type { KeptId, Steps, Topic } from '@tsq/broker'
import {
  type ChannelName,
  CHILDREN_HEADER,
  type ChildrenCall,
  isPendingState,
  type JobAnswer,
  type JobView,
  LOST_CHILD,
  messageIdAfter,
  parseFamilyLink,
} from '@tsq/protocol'

import { CallError } from '../call-error.ts'
import { type Eventually, runSteps } from '../eventually.ts'
import type { JobHost } from '../host.ts'
import { endOf, type Headers } from './ended.ts'
import { findInSteps } from './find.ts'
import { absent, answerOf, forgottenJob, jobOf } from './job-view.ts'
import { DEFAULT_BODY_BYTES } from './pages.ts'
import { statusOf } from './status.ts'

const DEFAULT_LIMIT = 1_000
/** A page ends once its bodies and results have this many characters. */
const MAX_PAGE_CHARACTERS = 8 * 1024 * 1024
/** How many children are read without a pause. */
const STEP = 64

const WAIT_MS = { min: 1_000, max: 300_000 }

type Shown = Pick<ChildrenCall, 'channel' | 'max_bytes' | 'headers'>

export function children(host: JobHost, topic: Topic, call: ChildrenCall): Eventually<JobAnswer> {
  return runSteps(host.slicer, childrenInSteps(host, topic, call))
}

function* childrenInSteps(host: JobHost, topic: Topic, call: ChildrenCall): Steps<JobAnswer> {
  const { channel, id, message_id, limit = DEFAULT_LIMIT, headers } = call
  const lookup = { topic: call.topic, channel, id, message_id, max_bytes: 1, headers: true }
  const found = yield* findInSteps(host, topic, lookup)
  if (found.job === undefined) return found
  // Without its message or its record, nothing says whether the job has had children.
  if (found.job.body_bytes === undefined) return absent()
  const link = parseFamilyLink(
    (JSON.parse(found.job.headers_json ?? '{}') as Headers)[CHILDREN_HEADER],
  )
  const shown = { channel, max_bytes: call.max_bytes ?? DEFAULT_BODY_BYTES, headers }
  const mayBePending = found.job.state === 'delayed'
  const jobs: JobView[] = []
  let at = Number(call.after ?? 0)
  const end = Math.min(link?.count ?? 0, at + limit)
  for (let characters = 0; at < end && characters < MAX_PAGE_CHARACTERS; at++) {
    const childId = messageIdAfter(link!.id, at)
    // A child that runs again becomes a new message, which has the first one's id as its publish id.
    // Any other job may have been given that id too, but has no parent.
    const again = yield* viewOf(host, topic, { publishId: childId }, shown)
    const job =
      (again?.parent === undefined ? undefined : again) ??
      (mayBePending ? undefined : yield* completed(host, topic, childId, shown)) ??
      (yield* viewOf(host, topic, { messageId: childId }, shown)) ??
      forgottenJob(childId)
    jobs.push(withLoss(job))
    const { body, body_base64: base64, result_json: result, headers_json: json } = job
    characters += ((body ?? base64)?.length ?? 0) + (result?.length ?? 0) + (json?.length ?? 0)
    if (jobs.length % STEP === 0) yield
  }
  // A partition that has moved to another node meanwhile has taken its records with it.
  const after = yield* findInSteps(host, topic, { ...lookup, max_bytes: undefined, headers: false })
  if (after.job?.message_id !== found.job.message_id)
    throw new CallError(503, 'INCOMPLETE', 'the job has just moved, or has been replaced')
  const next = at < (link?.count ?? 0) ? String(at) : undefined
  const content = { headers_json: undefined, body: undefined, body_base64: undefined }
  const page = { jobs, next, complete: true, warnings: [], wait_ms: waitMsFor(host, jobs) }
  return { ...found, job: { ...found.job, ...content }, page }
}

/** The wait grows with the age of the retry, because each run of the parent counts towards the queue's rate. */
function waitMsFor({ broker }: JobHost, jobs: readonly JobView[]): number | undefined {
  const pending = jobs.find(({ state }) => isPendingState(state))
  if (pending === undefined) return undefined
  const nowMs = broker.clock.wallMs()
  const { published = nowMs, due = nowMs, state } = pending
  const waitMs = Math.max(nowMs - published, state === 'delayed' ? due - nowMs : 0)
  return Math.ceil(Math.min(Math.max(waitMs, WAIT_MS.min), WAIT_MS.max))
}

/** A parent must be able to rely on the result of a child that is shown as finished. */
function withLoss(child: JobView): JobView {
  if (child.outcome === undefined || child.result_json !== undefined) return child
  const error =
    child.result_error === undefined
      ? 'the child has ended, but its record is gone or has no result'
      : `the child has finished, but its result was not stored: ${child.result_error}`
  return { ...child, state: LOST_CHILD as JobView['state'], outcome: undefined, error }
}

/** The usual case, which reads nothing but the child's record. */
function* completed(
  { broker }: JobHost,
  topic: Topic,
  id: string,
  shown: Shown,
): Steps<JobView | undefined> {
  const channel = shown.channel as ChannelName
  const end = yield* endOf(broker, topic, channel, { id, publishId: undefined }, shown.max_bytes)
  if (end?.view.record?.outcome !== 'completed') return undefined
  return jobOf(end.view, { message: end.message, publishedMs: undefined, isStored: false }, shown)
}

function* viewOf(
  host: JobHost,
  topic: Topic,
  target: KeptId,
  shown: Shown,
): Steps<JobView | undefined> {
  const id = 'publishId' in target ? target.publishId : target.messageId
  const status = yield* statusOf(host, topic, target, shown.channel as ChannelName, shown.max_bytes)
  return typeof status === 'object' ? answerOf(status, { ...shown, id })?.job : undefined
}
