// Diagnoses derived from the statistics. Only what they prove is reported, since a guess would mislead.

import type { ChannelStats } from './stats.ts'
import type { Traffic } from './traffic.ts'

const HIGH_SHARE = 0.8
const LOW_SHARE = 0.01
const MIN_SAMPLES = 100

export interface Finding {
  readonly subject: string
  readonly text: string
}

export function findingsIn(traffic: Traffic): Finding[] {
  return [...traffic.channels.values()].flatMap((channel) => {
    const subject = `${channel.topic}/${channel.channel}`
    return reasonsFor(channel).map((text) => ({ subject, text }))
  })
}

function reasonsFor(channel: ChannelStats): string[] {
  const { delivered, timedOut, requeued } = channel
  const { full, closed } = channel.ready.shares()
  const reasons: string[] = []
  if (full > HIGH_SHARE && delivered >= MIN_SAMPLES) {
    reasons.push(
      'consumers were at their RDY limit most of the time, so the handlers are the bottleneck. Make them faster, add ' +
        'consumers, or raise the RDY count if they wait on I/O',
    )
  }
  if (closed > HIGH_SHARE) {
    reasons.push('consumers were at RDY 0 most of the time: they are backing off or paused')
  }
  if (timedOut > LOW_SHARE * delivered && timedOut > 0) {
    reasons.push(
      'messages timed out: handlers exceed msg_timeout without a TOUCH, or never respond',
    )
  }
  if (requeued > HIGH_SHARE * delivered && requeued >= MIN_SAMPLES) {
    reasons.push('most messages were requeued: the handlers are failing')
  }
  return reasons
}
