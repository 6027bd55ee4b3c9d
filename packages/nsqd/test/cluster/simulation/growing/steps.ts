// The moments of a conversion at which a simulation can inject a fault, as seen from outside the nodes.

import type { SimulatedCluster } from '../cluster.ts'
import type { SimulatedNode } from '../node.ts'

const ledBy = ({ coordinator }: SimulatedNode) => [...coordinator.shards.led.values()]

const SIGNS = {
  copy: (node) => ledBy(node).some(({ isReserved }) => isReserved),
  pause: ({ broker }, topic) => broker.replicated.switchovers.has(topic),
  freeze: ({ broker }, topic) => broker.find(topic)?.parts.some((part) => part.conversion) === true,
  open: (node) =>
    ledBy(node).some(({ servedParts }) => servedParts.some((part) => part.conversion)),
  commit: ({ coordinator }, topic) => Boolean(coordinator.catalog.get(topic)?.conversions),
  discard: ({ broker }, topic) =>
    broker.find(topic)?.parts.some((part) => part.timesMoved) === true,
} satisfies Record<string, (node: SimulatedNode, topic: string) => boolean>

export type ConversionStep = keyof typeof SIGNS
export const CONVERSION_STEPS = Object.keys(SIGNS) as ConversionStep[]

/** Whether some node is at this step, or at a later one. */
export function hasReached(
  { listening }: SimulatedCluster,
  topic: string,
  step: ConversionStep,
): boolean {
  const steps = CONVERSION_STEPS.slice(CONVERSION_STEPS.indexOf(step))
  return listening.some((node) => steps.some((one) => SIGNS[one](node, topic)))
}
