// Loads the chart library lazily, so that it does not delay the first paint.

import { lazy } from 'react'

import type { ChartProps } from './chart.tsx'
import { Notice } from './ui.tsx'

export const Chart = lazy(async () => {
  try {
    return { default: (await import('./chart.tsx')).Chart }
  } catch {
    // The server may be down or upgraded by now. The rest of the page keeps working.
    return { default: NotLoaded }
  }
})

function NotLoaded({ title }: ChartProps) {
  return <Notice>{title}: the chart could not be loaded. Reload the page to try again.</Notice>
}
