const SAMPLE_MS = 10_000
/** Ten minutes. */
const MAX_SAMPLES = 61
/** Forty seconds. */
const MIN_SAMPLES = 5

interface Sample {
  readonly atMs: number
  readonly freeBytes: number
}

/** How fast a disk fills. */
export class DiskTrend {
  #samples: Sample[] = []

  add(atMs: number, freeBytes: number): void {
    if (atMs - (this.#samples.at(-1)?.atMs ?? -Infinity) < SAMPLE_MS) return
    this.#samples = [...this.#samples, { atMs, freeBytes }].slice(-MAX_SAMPLES)
  }

  /** The lower rate of the two halves of its history, so that one burst is no trend. 0 unless it fills in both. */
  get bytesPerMs(): number {
    const samples = this.#samples
    if (samples.length < MIN_SAMPLES) return 0
    const middle = samples[samples.length >> 1]!
    return Math.max(Math.min(rateOf(samples[0]!, middle), rateOf(middle, samples.at(-1)!)), 0)
  }
}

function rateOf(from: Sample, to: Sample): number {
  return (from.freeBytes - to.freeBytes) / (to.atMs - from.atMs)
}
