/** One value per time step; null where there is no sample. */
type Series = readonly (number | null)[]

export interface ChartLine {
  readonly label: string
  readonly values: Series
  /** Name of the colour, without `--chart-`. */
  readonly color: string
}

/** The newest value of a series; undefined when there is none. */
export function lastValue(values: Series): number | undefined {
  return values.findLast((value) => value !== null) ?? undefined
}
