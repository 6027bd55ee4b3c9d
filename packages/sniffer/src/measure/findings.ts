// What the figures say, in sentences. Only what they prove: a finding that is a guess would send people the wrong way.

import type { ChannelFigures } from './figures.ts'
import type { Traffic } from './traffic.ts'

const MOSTLY = 0.8
const FEW = 0.01
const ENOUGH = 100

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

function reasonsFor(channel: ChannelFigures): string[] {
  const { delivered, timedOut, requeued } = channel
  const { full, closed } = channel.ready.shares()
  const reasons: string[] = []
  if (full > MOSTLY && delivered >= ENOUGH) {
    reasons.push(
      'consumers were at their RDY limit most of the time, so the handlers are the bottleneck. Make them faster, add ' +
        'consumers, or raise the RDY count if they wait on I/O',
    )
  }
  if (closed > MOSTLY) {
    reasons.push('consumers were at RDY 0 most of the time: they are backing off or paused')
  }
  if (timedOut > FEW * delivered && timedOut > 0) {
    reasons.push(
      'messages timed out: handlers exceed msg_timeout without a TOUCH, or never respond',
    )
  }
  if (requeued > MOSTLY * delivered && requeued >= ENOUGH) {
    reasons.push('most messages were requeued: the handlers are failing')
  }
  return reasons
}
