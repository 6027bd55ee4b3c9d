// The metrics at the top of a topic or channel page.

import { Tile, Tiles } from '@tsq/ui'
import { formatCount, formatRate } from '@tsq/ui/format'

import type { QueueSummary } from '../../../../src/api.ts'
import { queueWord } from '../../lib/jobs.ts'
import { formatWait, trendText } from '../../lib/stats/lag.ts'

interface QueueTilesProps {
  readonly isQueue?: boolean
  readonly depth: number
  readonly clients: number
  /** Rates and lag from the sampler; undefined before the first sample. */
  readonly summary: QueueSummary | undefined
}

export function QueueTiles({ isQueue = false, depth, clients, summary }: QueueTilesProps) {
  const worded = (label: string): string => (isQueue ? queueWord(label) : label)
  const oldest = summary?.lag.oldest_ms ?? undefined
  const trend =
    summary === undefined || summary.depth === 0 ? '–' : trendText(summary.lag) || 'steady'
  return (
    <Tiles>
      <Tile label={worded('Depth')} value={formatCount(depth)} />
      <Tile
        label={worded('Oldest message age')}
        value={oldest === undefined || oldest === 0 ? '–' : formatWait(oldest)}
      />
      <Tile label="Trend" value={trend} />
      <Tile label={worded('Publish')} value={formatRate(summary?.rates.publish ?? 0)} unit="/s" />
      <Tile label={worded('Finish')} value={formatRate(summary?.rates.finish ?? 0)} unit="/s" />
      <Tile label={worded('Clients')} value={formatCount(clients)} />
    </Tiles>
  )
}
