import { trendOf } from './trend.ts'
import type { Vitals } from './vitals.ts'

export interface Sign {
  readonly heading: string
  readonly of: keyof Vitals
  /** The allowed increase of the median in the second half: a fraction of the first half's, or this absolute amount. */
  readonly mayGrow: readonly [part: number, atLeast: number]
}

export const processSigns: readonly Sign[] = [
  { heading: 'resident MB', of: 'residentMb', mayGrow: [0.1, 10] },
  { heading: 'heap MB', of: 'heapMb', mayGrow: [0.2, 5] },
  { heading: 'descriptors', of: 'descriptors', mayGrow: [0, 2] },
  { heading: 'CPU %', of: 'cpuPercent', mayGrow: [0.2, 5] },
]

const WIDTH = 19

export function print(text: string): void {
  process.stdout.write(`${text}\n`)
}

/** Prints the samples of a long run, and reports at the end whether any metric grew. */
export class SoakTable {
  readonly #signs: readonly Sign[]
  readonly #samples: (readonly [second: number, vitals: Vitals])[] = []

  constructor(signs: readonly Sign[]) {
    this.#signs = signs
    this.#print(
      'minute',
      signs.map(({ heading }) => heading),
    )
  }

  add(second: number, vitals: Vitals): void {
    this.#samples.push([second, vitals])
    this.#print(
      (second / 60).toFixed(1),
      this.#signs.map(({ of }) => vitals[of].toFixed(1)),
    )
  }

  /** Prints each metric's growth per hour. Returns whether all were stable after the first quarter. */
  end(): boolean {
    const [last = 0] = this.#samples.at(-1) ?? []
    const warm = this.#samples.filter(([second]) => second > last / 4)
    let isFlat = true
    const grown = this.#signs.map(({ of, mayGrow: [part, atLeast] }) => {
      const { before, after, anHour } = trendOf(
        warm.map(([second, vitals]) => [second, vitals[of]]),
      )
      const isSignFlat = after - before <= Math.max(before * part, atLeast)
      isFlat &&= isSignFlat
      return `${anHour >= 0 ? '+' : ''}${anHour.toFixed(1)}${isSignFlat ? '' : ' GROWS'}`
    })
    this.#print('an hour', grown)
    return isFlat
  }

  #print(first: string, cells: readonly string[]): void {
    print(first.padEnd(10) + cells.map((cell) => cell.padStart(WIDTH)).join(''))
  }
}
