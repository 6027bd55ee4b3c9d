import { plain } from '@tsq/daemon/command'

import { LinesView } from '../../src/show/lines-view.ts'
import type { BodyOptions } from '../../src/show/shown-body.ts'
import type { View } from '../../src/show/view.ts'
import { Sniffer } from '../../src/sniffer.ts'
import { PORTS } from './collected.ts'

export const BODIES: BodyOptions = { maxBytes: 256 }

/** Shows a capture. */
export function show(file: Buffer, view: View): void {
  const options = { ports: PORTS, keptBytes: 1 << 20, decapsulate: false }
  const sniffer = new Sniffer(options, (event) => view.event(event))
  sniffer.newReader().write(file)
  sniffer.end()
  view.end?.(sniffer.packets)
}

export function linesOf(file: Buffer, bodies = BODIES): string[] {
  const lines: string[] = []
  show(
    file,
    LinesView.asText((line) => void lines.push(line), plain, bodies),
  )
  return lines
}

export function jsonOf(file: Buffer, bodies = BODIES): Record<string, unknown>[] {
  const lines: string[] = []
  show(
    file,
    LinesView.asJson((line) => void lines.push(line), bodies),
  )
  return lines.map((line) => JSON.parse(line) as Record<string, unknown>)
}
