import type { Channel, Topic, TopicWatcher } from '@tsq/broker'
import type { GossipMember } from '@tsq/gossip'

/** Announces this node's topic and channel changes over gossip, and passes each event to the next watcher. */
export class GossipTopicWatcher implements TopicWatcher {
  readonly #gossip: Pick<GossipMember, 'change'>
  readonly #next: TopicWatcher

  constructor(gossip: Pick<GossipMember, 'change'>, next: TopicWatcher) {
    this.#gossip = gossip
    this.#next = next
  }

  announce(topic: Topic): void {
    for (const channel of ['', ...topic.channels.keys()])
      this.#gossip.change(kindOf(topic), topic.name, channel)
  }

  topicCreated(topic: Topic, isReopened = false): void {
    this.announce(topic)
    this.#next.topicCreated(topic, isReopened)
  }

  topicDeleted(topic: Topic): void {
    this.#gossip.change('gone', topic.name)
    this.#next.topicDeleted(topic)
  }

  channelCreated(topic: Topic, channel: Channel): void {
    this.#gossip.change(kindOf(topic), topic.name, channel.name)
    this.#next.channelCreated(topic, channel)
  }

  channelDeleted(topic: Topic, channel: Channel): void {
    this.#gossip.change('gone', topic.name, channel.name)
    this.#next.channelDeleted(topic, channel)
  }
}

/** An unlisted topic registers only its names. */
function kindOf({ isUnlisted }: Topic): 'known' | 'had' {
  return isUnlisted ? 'known' : 'had'
}
