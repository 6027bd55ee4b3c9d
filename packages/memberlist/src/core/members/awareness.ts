/**
 * Lifeguard's local health score. 0 is healthy; the probe interval is multiplied by the score plus
 * one.
 */
export class Awareness {
  readonly #max: number
  readonly #onChange: (score: number) => void
  #score = 0

  constructor(maxMultiplier: number, onChange: (score: number) => void) {
    this.#max = maxMultiplier - 1
    this.#onChange = onChange
  }

  get score(): number {
    return this.#score
  }

  change(by: number): void {
    const score = Math.min(this.#max, Math.max(0, this.#score + by))
    if (score === this.#score) return
    this.#score = score
    this.#onChange(score)
  }
}
