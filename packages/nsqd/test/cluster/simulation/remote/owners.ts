import { IN_FLIGHT, type TopicPart } from '@tsq/broker'

/** The subscribers that have a message in flight, over all channels. Those on other nodes have negative ids. */
export function ownersOf(part: TopicPart | undefined, id: string): number[] {
  const sequence = Number.parseInt(id.slice(6), 16)
  return Array.from(part?.channels.values() ?? [], (channel) => channel.view().window)
    .filter((window) => window.stateOf(sequence) === IN_FLIGHT)
    .map((window) => window.ownerOf(sequence))
}
