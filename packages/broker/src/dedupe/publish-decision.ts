// Hot: every publish with an id to a topic with `track_ids` is decided here.

/** What a publish asks for, and what its log knows of its id. Sequence numbers are 0 for "none". */
export class PublishFacts {
  action: 'add' | 'replace' | 'cancel' = 'add'
  /** The message belongs to another partition, and is stored here only if this one has its id. */
  isProbe = false
  /** The publisher will be told the result, so the publish may be turned down. */
  wantsResult = false
  /** `##reuse`: an add is a duplicate only of a pending message. */
  reusesId = false
  /** `##after`: an update may wait for the end of a run, as every other replacement does. */
  acceptsWait = false
  /** Whether `##expects` names {@link earlier}. Read only for a probe, or if a result is wanted. */
  expectation: 'none' | 'met' | 'unmet' = 'none'

  /** The message that was stored with the same id and token. If there is one, nothing below is read. */
  applied = 0
  /** The latest message with the id within `dedupe_for`. */
  recent = 0
  /** The pending message with the id. The fields below describe it, and are false if there is none. */
  earlier = 0
  /** It may not be durable, so a publish must not be discarded as its duplicate. */
  isDoubtful = false
  /** A channel has it in flight. */
  isRunning = false
  /** It is cancelled, but still running. */
  isStopping = false
  /** It is stopping, and their common key keeps the new message from starting before its end. */
  holdsKey = false
  /** It is running, and their common key makes a published replacement wait, in its place. */
  ordersReplacement = false
  /** It is running, and another channel has it waiting. */
  isAlsoWaiting = false
  /** It is a run that was replaced before, so any new replacement waits for it. */
  isAwaited = false
  /** Some run with the id was replaced before, and has not ended. */
  hasAwaitedRuns = false
}

/** The publish stores no message. */
export type Rejection =
  /** The same request was applied before. */
  | 'repeated'
  | 'duplicate of recent'
  | 'duplicate of pending'
  /** A probe has found no pending message, and changes nothing. */
  | 'not here'
  /** A probe has found no pending message, and the id passes to the other partition. */
  | 'passes id on'
  /** The message that `##expects` names is not the pending one. */
  | 'changed'
  | 'running'

/** The publish is stored. The value says what becomes of the pending message with its id. */
export type Acceptance =
  /** There is none. */
  | 'store'
  /** It is removed from every channel in which it waits. */
  | 'supersede'
  /** Likewise, and the replacement waits for its run. */
  | 'supersede after run'
  /** It keeps its id and its retries where it runs, and is removed from the other channels. */
  | 'spare run'
  /** It runs in every channel that has it, and is left alone. */
  | 'too late'

/** Decides what a publish does. It reads nothing but its argument, and changes nothing. */
export function decide(facts: Readonly<PublishFacts>): Rejection | Acceptance {
  const { action, earlier, isRunning } = facts
  if (facts.applied > 0) return 'repeated'
  if (action === 'add') {
    if (earlier === 0 && facts.recent > 0 && !facts.reusesId) return 'duplicate of recent'
    if (earlier > 0 && !facts.isDoubtful && !facts.holdsKey) return 'duplicate of pending'
  }
  // An update stores nothing if its message has ended, so the id must stay where it is.
  if (earlier === 0 && facts.isProbe)
    return facts.expectation === 'none' ? 'passes id on' : 'not here'
  if (facts.wantsResult && facts.expectation === 'unmet') return 'changed'
  if (earlier === 0) return 'store'
  if (!isRunning || facts.holdsKey) return 'supersede'
  const needsWait = facts.expectation === 'none' && !facts.ordersReplacement
  const mayWait = needsWait || facts.acceptsWait || facts.isStopping
  if (action === 'replace' && mayWait) return 'supersede after run'
  if (facts.wantsResult) return 'running'
  if (action === 'add' || facts.isAwaited) return 'supersede'
  return facts.hasAwaitedRuns || facts.isAlsoWaiting ? 'spare run' : 'too late'
}
