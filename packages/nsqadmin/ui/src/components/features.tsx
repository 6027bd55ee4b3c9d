// What only some nsqd can do.

import type { Feature } from '@tsq/clusterinfo'
import { useQuery } from '@tanstack/react-query'
import { Notice } from '@tsq/ui'

import { featuresQuery } from '../api/queries.ts'

/** What at least one nsqd of a topic can do. Empty until it is known. */
export function useFeatures(topic: string): ReadonlySet<Feature> {
  const { data } = useQuery(featuresQuery(topic))
  return new Set((data?.nodes ?? []).flatMap(({ features }) => features))
}

interface NotEverywhereProps {
  readonly topic: string
  readonly feature: Feature
}

/** Names the nodes that a part of the page leaves out. */
export function NotEverywhere({ topic, feature }: NotEverywhereProps) {
  const { data } = useQuery(featuresQuery(topic))
  const others = (data?.nodes ?? []).filter(({ features }) => !features.includes(feature))
  if (others.length === 0) return undefined
  return (
    <Notice tone="warn">
      Not on {others.map(({ node }) => node).join(', ')}: NSQ's own nsqd can't do this.
    </Notice>
  )
}
