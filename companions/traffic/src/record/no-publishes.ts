import type { Pipeline } from '../pipeline/pipeline.ts'
import type { Recorder } from './recorder.ts'

/** The likely reason why nothing was recorded, with the flag that helps. */
export function whyNoPublishes({ counts, isFull }: Recorder, pipeline: Pipeline): string {
  if (isFull) return 'the first publish does not fit in --max-total-size'
  if (counts.filtered > 0) return 'the filter matches no publish; try it with tsq sniff'
  if (counts.incomplete > 0) return 'no publish was captured whole; capture with tcpdump -s 0'
  const { messages, isComplete } = pipeline.account
  if (messages === 0 || !isComplete) return pipeline.whyNoMessages()
  return "the traffic has only deliveries; if producers use HTTP, add nsqd's HTTP port to --port"
}
