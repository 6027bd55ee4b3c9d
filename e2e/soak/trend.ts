/** The trend of a metric over time. */
export interface Trend {
  /** Its median in the first half and in the second. */
  readonly before: number
  readonly after: number
  /** Its growth per hour, by linear regression. */
  readonly anHour: number
}

/** @param samples of one metric, each with its time in seconds. At least two. */
export function trendOf(samples: readonly (readonly [seconds: number, value: number])[]): Trend {
  const half = samples.length >> 1
  const values = samples.map(([, value]) => value)
  const meanTime = mean(samples.map(([seconds]) => seconds))
  const meanValue = mean(values)
  let rise = 0
  let run = 0
  for (const [seconds, value] of samples) {
    rise += (seconds - meanTime) * (value - meanValue)
    run += (seconds - meanTime) ** 2
  }
  return {
    before: median(values.slice(0, half)),
    after: median(values.slice(half)),
    anHour: (rise / run) * 3_600,
  }
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[sorted.length >> 1] ?? 0
}
