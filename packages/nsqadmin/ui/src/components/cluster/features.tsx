// Features that only some nodes support.

import type { Feature } from '@tsq/admin'
import { useQuery } from '@tanstack/react-query'
import { Notice } from '@tsq/ui'

import { featuresQuery } from '../../api/queries.ts'

/** The features that at least one nsqd of a topic supports. Empty until loaded. */
export function useFeatures(topic: string): ReadonlySet<Feature> {
  const { data } = useQuery(featuresQuery(topic))
  return new Set((data?.nodes ?? []).flatMap(({ features }) => features))
}

interface UnsupportedNodesProps {
  readonly topic: string
  readonly feature: Feature
}

/** Names the nodes that lack a feature. */
export function UnsupportedNodes({ topic, feature }: UnsupportedNodesProps) {
  const { data } = useQuery(featuresQuery(topic))
  const others = (data?.nodes ?? []).filter(({ features }) => !features.includes(feature))
  if (others.length === 0) return undefined
  return (
    <Notice tone="warn">
      Not on {others.map(({ node }) => node).join(', ')}: NSQ's nsqd does not support this.
    </Notice>
  )
}
