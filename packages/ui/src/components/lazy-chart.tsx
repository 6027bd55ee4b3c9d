// Charts come after the numbers: the first paint does not wait for the library that draws them.

import { lazy } from 'react'

import type { ChartProps } from './chart.tsx'
import { Notice } from './ui.tsx'

export const Chart = lazy(async () => {
  try {
    return { default: (await import('./chart.tsx')).Chart }
  } catch {
    // The server may be away, or of another version by now. The rest of the page stays.
    return { default: NotLoaded }
  }
})

function NotLoaded({ title }: ChartProps) {
  return <Notice>{title}: the chart could not be loaded. Reload the page to try again.</Notice>
}
