import { reportOf } from '../../src/findings/report.ts'
import { statsIn } from '../../src/responses/stats/index.ts'

/** Of a node that has run for a minute. It was asked at the Unix time 60 s, and took `tookMs` to respond. */
export function report(address: string, stats: object = {}, tookMs = 0) {
  return reportOf(address, statsIn({ flow: [], ...stats }), {
    sentMs: 60_000,
    receivedMs: 60_000 + tookMs,
  })
}
