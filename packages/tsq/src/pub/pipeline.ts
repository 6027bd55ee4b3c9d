/** The publishes that are sent together, and so share a sync. A larger message goes alone. */
const WINDOW = { messages: 256, bytes: 1024 * 1024 }

export interface PipelineFailure {
  /** Why the first message that was not confirmed has failed. */
  readonly cause: Error
  /** Which messages were published; undefined if none was confirmed. */
  readonly progress: string | undefined
}

/** Publishes in order, without awaiting each message. It sends nothing more after a window in which one has failed. */
export async function publishPipelined(
  bodies: readonly Buffer[],
  publish: (body: Buffer) => Promise<unknown>,
): Promise<PipelineFailure | undefined> {
  for (let start = 0; start < bodies.length;) {
    const end = endOfWindow(bodies, start)
    const outcomes = await Promise.allSettled(bodies.slice(start, end).map(publish))
    const failed = outcomes.find((outcome) => outcome.status === 'rejected')
    if (failed !== undefined) {
      const first = start + outcomes.indexOf(failed)
      const later = outcomes.flatMap(({ status }, i) =>
        status === 'fulfilled' && start + i > first ? [start + i + 1] : [],
      )
      return { cause: failed.reason as Error, progress: progressOf(first, later, bodies.length) }
    }
    start = end
  }
  return undefined
}

function endOfWindow(bodies: readonly Buffer[], start: number): number {
  const limit = Math.min(start + WINDOW.messages, bodies.length)
  let end = start + 1
  let bytes = bodies[start]!.length
  while (end < limit && bytes + bodies[end]!.length <= WINDOW.bytes) bytes += bodies[end++]!.length
  return end
}

/** @param later the numbers of the messages that were published after the first failure. */
function progressOf(leading: number, later: readonly number[], total: number): string | undefined {
  const first = `the first ${leading} of ${total} messages were published`
  if (later.length === 0) return leading === 0 ? undefined : first
  const others = `${later.length === 1 ? 'message' : 'messages'} ${later.join(', ')}`
  return leading === 0
    ? `of ${total} messages, only these were published: ${later.join(', ')}`
    : `${first}, and also ${others}`
}
