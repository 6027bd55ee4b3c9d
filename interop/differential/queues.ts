// Reads from `/stats` where a topic's messages are, to tell when an nsqd has finished the work of a step.

interface ClientStats {
  readonly remote_address: string
  readonly ready_count: number
  readonly in_flight_count: number
  readonly message_count: number
}

interface ChannelStats {
  readonly channel_name: string
  readonly depth: number
  readonly in_flight_count: number
  readonly deferred_count: number
  readonly message_count: number
  readonly client_count: number
  readonly paused: boolean
  readonly clients: readonly ClientStats[] | null
}

export interface TopicStats {
  readonly topic_name: string
  readonly depth: number
  readonly channels: readonly ChannelStats[] | null
}

/** One line for each topic and channel. The two nsqds have the same lines once both are done. */
export function describeQueues(topics: readonly TopicStats[]): string[] {
  return topics.flatMap(({ topic_name, depth, channels }) => [
    `${topic_name}: ${depth} waiting`,
    ...(channels ?? []).map(
      (channel) =>
        `${topic_name}/${channel.channel_name}: ${channel.depth} waiting, ${channel.in_flight_count} in flight, ` +
        `${channel.deferred_count} deferred, ${channel.message_count} in all, ${channel.client_count} consumers`,
    ),
  ])
}

/**
 * Whether nothing is left to deliver, every delivery has arrived, and every closed connection has been noticed.
 *
 * @param received the number of messages that each open connection has received, by its port.
 */
export function isAtRest(
  topics: readonly TopicStats[],
  received: ReadonlyMap<number, number>,
): boolean {
  return topics
    .flatMap(({ channels }) => channels ?? [])
    .every(({ depth, paused, clients }) =>
      (clients ?? []).every((client) => {
        const port = Number(client.remote_address.split(':').at(-1))
        const isDue = depth > 0 && !paused && client.in_flight_count < client.ready_count
        return !isDue && received.get(port) === client.message_count
      }),
    )
}
